#include "client/local/up_options.h"

#include "client/local/file_text.h"
#include "client/shell/grammar.h"
#include "client/shell/options.h"
#include "common/base/amounts.h"
#include "common/base/settings_text.h"
#include "common/uv/typed_path.h"

namespace understudy::client {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kOptionsFile = "name-node-options";
constexpr std::string_view kMetricsPublic = "--metrics-public";

// Port 0 stays the kernel's choice.
Address ports_above(const Address& address, uint32_t by) {
  const size_t digits = address.rfind(':') + 1;
  const uint64_t port = parse_count(address.substr(digits), "a port").value_or(0);
  return port == 0 ? address : address.substr(0, digits) + std::to_string(port + by);
}

}  // namespace

OptionValues kept_options(const fs::path& data, std::vector<std::string>* left_out) {
  OptionValues options;
  for (Setting& setting : parse_plain_settings(text_of(data / kOptionsFile), left_out))
    options["--" + setting.name] = std::move(setting.value);
  return options;
}

bool is_kept(const std::string& option) { return option != "--listen" && !option.starts_with("--rebuild-"); }

std::vector<std::string> arguments_of(OptionValues options, uint32_t number) {
  if (number > 1) std::erase_if(options, [](const auto& option) { return !is_kept(option.first); });
  if (number > 1 && options.contains("--config")) {
    const Address metrics = find_setting(text_of(options["--config"]), "metrics");
    if (!metrics.empty()) options.emplace("--metrics", metrics);
  }
  std::vector<std::string> arguments;
  for (const auto& [name, value] : options) {
    if (name == kMetricsPublic) {
      arguments.push_back(value == name ? name : name + "=" + value);
    } else {
      arguments.insert(arguments.end(),
                       {name, name == "--metrics" && number > 1 ? ports_above(value, number - 1) : value});
    }
  }
  return arguments;
}

Status keep_options(const fs::path& data, const OptionValues& options) {
  std::string text;
  for (const auto& [name, value] : options) {
    if (is_kept(name)) text += name.substr(2) + "=" + value + "\n";
  }
  return replace_text(data / kOptionsFile, text);
}

fs::path absolute_folder(const std::string& data) {
  std::error_code error;
  fs::path folder = fs::weakly_canonical(fs::absolute(data), error);
  return error ? fs::absolute(data) : folder;
}

Result<UpOptions> parse_up(std::vector<std::string> arguments, std::string data) {
  UpOptions options{.data = std::move(data)};
  for (size_t i = 0; i < arguments.size(); ++i) {
    if (const std::string flag(kMetricsPublic);
        arguments[i] == flag || arguments[i].starts_with(flag + "=")) {
      const auto on = parse_switch(arguments[i].substr(std::min(flag.size() + 1, arguments[i].size())));
      if (!on || arguments[i].ends_with('='))
        return fail(Code::kInvalid, flag + " takes true or false, or stands alone");
      options.name_node_options[flag] = *on ? flag : "false";  // As older programs keep it.
      continue;
    }
    if (const size_t equals = arguments[i].find('=');
        equals != std::string::npos && arguments[i] != "--insecure=force") {
      arguments.insert(arguments.begin() + static_cast<ptrdiff_t>(i) + 1, arguments[i].substr(equals + 1));
      arguments[i].resize(equals);
    }
    const std::string& name = arguments[i];
    if (name == "--insecure" || name == "--insecure=force") {
      options.insecure = name;
      continue;
    }
    if (name == "--alone" || name == "--set-password") {
      return fail(Code::kInvalid, name + " is for one name node: understudy-nm --data DIR/nm1 " + name +
                                      ", or with the folder of another");
    }
    if (!name.starts_with("--") || i + 1 == arguments.size()) {
      return fail(Code::kInvalid, use_of("up"));
    }
    const std::string& value = arguments[++i];
    if (value.empty() && (name == "--data" || name == "--config")) {
      return fail(Code::kInvalid, name == "--data" ? kEmptyData : "--config is empty; give a file");
    }
    if (name != "--data" && value.contains('\n'))
      return fail(Code::kInvalid, name + " is kept as one line; put several into a script");
    if (name == "--data") {
      options.data = typed_path(value);
    } else if (name == "--compress") {
      if (value != "on" && value != "off" && value != "auto")
        return fail(Code::kInvalid, "--compress takes on, off or auto");
      options.compress = value;
    } else if (name == "--pairs" || name == "--name-nodes") {
      ASSIGN_OR_RETURN(uint64_t count, parse_count(value, name));
      if (name == "--name-nodes" && count != 1 && count != 3 && count != 5) {
        return fail(Code::kInvalid,
                    "--name-nodes takes 1, 3 or 5: a majority of them has to be there, so an even number is "
                    "no safer");
      }
      if (count < 1 || count > 64) return fail(Code::kInvalid, name + " takes 1 to 64");
      (name == "--pairs" ? options.pairs : options.name_nodes) = static_cast<uint32_t>(count);
    } else {
      options.name_node_options[name] =
          name == "--config" ? absolute_folder(typed_path(value)).string() : value;
    }
  }
  return options;
}

}  // namespace understudy::client
