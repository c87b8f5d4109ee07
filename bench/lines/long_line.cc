// Two network interfaces, and what enters one leaves the other some time later: machines.sh compiles and
// calls it. Many kernels of virtual machines lack netem, which does the same.
//
//   long_line MILLISECONDS PERCENT-LOST NAME NAME
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <random>
#include <string>
#include <string_view>
#include <thread>

namespace {

using Clock = std::chrono::steady_clock;

// Packets pass in runs of up to 64 KiB and without checksums, which spares the processors. Where some are
// lost, they go one by one.
int make_interface(std::string_view name, bool in_runs) {
  ifreq request{};
  request.ifr_flags = IFF_TAP | IFF_NO_PI | IFF_VNET_HDR;
  name.copy(request.ifr_name, IFNAMSIZ - 1);
  const int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (fd < 0 || ioctl(fd, TUNSETIFF, &request) < 0 ||
      ioctl(fd, TUNSETOFFLOAD, TUN_F_CSUM | (in_runs ? TUN_F_TSO4 : 0)) < 0) {
    std::perror("long_line: /dev/net/tun");
    std::exit(1);
  }
  return fd;
}

void carry(int from, int to, Clock::duration delay, double loss) {
  struct Packet {
    Clock::time_point due;
    std::string bytes;
  };
  std::deque<Packet> under_way;
  std::mt19937 random(std::random_device{}());
  std::bernoulli_distribution is_lost(loss);
  std::string buffer(128 << 10, 0);
  for (pollfd readable{from, POLLIN, 0};;) {
    const ssize_t size = read(from, buffer.data(), buffer.size());
    const auto now = Clock::now();
    if (size > 0 && !is_lost(random))
      under_way.push_back({now + delay, buffer.substr(0, static_cast<size_t>(size))});
    for (; !under_way.empty() && under_way.front().due <= now; under_way.pop_front()) {
      // An interface that is down loses it.
      std::ignore = write(to, under_way.front().bytes.data(), under_way.front().bytes.size());
    }
    if (size > 0) continue;
    const std::chrono::nanoseconds rest =
        under_way.empty() ? std::chrono::seconds(1) : under_way.front().due - now;
    const timespec until{rest.count() / std::nano::den, rest.count() % std::nano::den};
    ppoll(&readable, 1, &until, nullptr);
  }
}

}  // namespace

int main(int count, char** arguments) {
  if (count != 5) {
    std::fputs("usage: long_line MILLISECONDS PERCENT-LOST NAME NAME\n", stderr);
    return 2;
  }
  const std::chrono::duration<double, std::milli> given(std::strtod(arguments[1], nullptr));
  const auto delay = std::chrono::duration_cast<Clock::duration>(given);
  const double loss = std::strtod(arguments[2], nullptr) / 100;
  const int one = make_interface(arguments[3], loss == 0);
  const int other = make_interface(arguments[4], loss == 0);
  const std::jthread back(carry, other, one, delay, loss);
  carry(one, other, delay, loss);
}
