// Before main() protobuf parses the descriptors of all messages, so that types can be looked up by name. That
// is a tenth of a short command, and the client looks none up. The linker puts this in the place of that step
// (--wrap in the Makefile). A message that is printed, as by `inspect`, registers its descriptor then.
namespace understudy::client {

void leave_descriptors_unread(void* runner, const void* table) __asm__(
    "__wrap__ZN6google8protobuf8internal20AddDescriptorsRunnerC1EPKNS1_15DescriptorTableE");
void leave_descriptors_unread(void*, const void*) {}

}  // namespace understudy::client
