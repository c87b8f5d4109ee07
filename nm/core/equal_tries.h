// Log-ins that are under way with the same password, as of commands that start together: what a hash says for
// one holds for all. Nothing of a password is remembered when the last of them has ended. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace understudy {

class EqualTries {
 public:
  // Under way for as long as it lives. `all` outlives it.
  class Try {
   public:
    Try(EqualTries* all, std::string key) : all_(all), key_(std::move(key)) { ++all_->equal_[key_].tries; }
    Try(const Try&) = delete;
    ~Try() {
      if (--all_->equal_.at(key_).tries == 0) all_->equal_.erase(key_);
    }

    // With this one.
    uint32_t under_way() const { return all_->equal_.at(key_).tries; }
    bool is_right() const { return all_->equal_.at(key_).is_right; }
    void found_right() { all_->equal_.at(key_).is_right = true; }

   private:
    EqualTries* all_;
    std::string key_;
  };

 private:
  struct Equal {
    uint32_t tries = 0;
    bool is_right = false;
  };
  std::map<std::string, Equal> equal_;
};

}  // namespace understudy
