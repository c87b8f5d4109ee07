// --config of a server: its options from a file (common/base/settings_text.h). What the command line says
// counts more. For mains: it throws, as CLI11 wants it.
#pragma once

#include <CLI/CLI.hpp>
#include <iterator>
#include <string>
#include <vector>

#include "common/base/settings_text.h"

namespace understudy {

class ConfigFile final : public CLI::Config {
 public:
  explicit ConfigFile(const CLI::App* app) : app_(app) {}

  std::vector<CLI::ConfigItem> from_config(std::istream& input) const override {
    std::vector<KnownSetting> known;
    for (const CLI::Option* option : app_->get_options()) {
      // These are about this call, not about the server.
      for (const std::string& name : option->get_lnames()) {
        if (name != "config" && name != "help" && name != "version" && name != "manual")
          known.push_back({name, option->get_expected_min() == 0});
      }
    }
    const std::string text{std::istreambuf_iterator<char>(input), std::istreambuf_iterator<char>()};
    auto settings = parse_settings(text, app_->get_config_ptr()->as<std::string>(), known);
    if (!settings) throw CLI::ConfigError(settings.error().message);
    std::vector<CLI::ConfigItem> items;
    for (const Setting& setting : *settings) {
      CLI::ConfigItem item;
      item.name = setting.name;
      item.inputs = {setting.value};
      if (app_->get_option("--" + setting.name)->get_expected_min() == 0) {
        if (setting.value.empty())
          throw CLI::ConfigError(setting.name + " has an empty value; say yes or no");
        const std::optional<bool> on = parse_switch(setting.value);
        if (on == false) continue;
        if (on) item.inputs = {"{}"};  // CLI11's word for a flag without a value.
      }
      items.push_back(std::move(item));
    }
    return items;
  }
  std::string to_config(const CLI::App*, bool, bool, std::string) const override { return {}; }

 private:
  const CLI::App* app_;
};

inline void add_config_option(CLI::App& app) {
  app.set_config("--config", "", "Options from a file, one name=value a line");
  app.config_formatter(std::make_shared<ConfigFile>(&app));
}

}  // namespace understudy
