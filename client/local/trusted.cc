#include "client/local/trusted.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "client/local/config_folder.h"
#include "client/local/file_text.h"
#include "client/local/local_cluster.h"
#include "common/base/path.h"
#include "common/env/env_util.h"
#include "common/tls/certificates.h"

namespace understudy::client {
namespace {

namespace fs = std::filesystem;

Result<std::string> read_text(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::ostringstream text;
  text << file.rdbuf();
  if (!file) return fail(Code::kNotFound, path + ": cannot be read");
  return text.str();
}

// A file for each name node, with the fingerprint of its cluster's authority.
std::string remembered_file(const Address& name_node) {
  std::string name = name_node;
  for (char& c : name) {
    if (c == '/' || c == ':') c = '_';
  }
  return config_path("authorities/" + name);
}

Result<TlsMaterial> from_file(const std::string& path) {
  ASSIGN_OR_RETURN(std::string text, read_text(path));
  auto certificates = parse_pem_certificates(text);
  if (!certificates) return fail(Code::kInvalid, path + ": " + certificates.error().message);
  TlsMaterial material;
  material.authorities = *std::move(certificates);
  return material;
}

Result<TlsMaterial> from_word(const std::string& word) {
  if (!word.starts_with("sha256:")) return from_file(word);
  TlsMaterial material;
  ASSIGN_OR_RETURN(Bytes fingerprint, parse_fingerprint(word));
  material.fingerprints.push_back(std::move(fingerprint));
  return material;
}

Result<TlsMaterial> from_remembered(const std::string& file) {
  ASSIGN_OR_RETURN(std::string text, read_text(file));
  TlsMaterial material;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    auto fingerprint = parse_fingerprint(line);
    if (!fingerprint) return fail(Code::kInvalid, file + ": " + fingerprint.error().message);
    material.fingerprints.push_back(*std::move(fingerprint));
  }
  if (material.fingerprints.empty()) return fail(Code::kInvalid, file + ": is empty; remove it, and say --trust-first again");
  return material;
}

// Every name node has the file, but the first one's disk may be gone, and any may have missed a new authority.
Result<TlsMaterial> of_local_cluster(const std::string& local) {
  auto material = from_file(folder_of_last_leader(local) + "/ca.pem");
  for (int number = 1; !material && number <= 9; ++number) material = from_file(local + "/nm" + std::to_string(number) + "/ca.pem");
  if (material) return material;
  return fail(Code::kUnauthenticated, "the cluster in " + local + " has no ca.pem: it was started with --insecure, or never; "
                                      "understudy up starts it");
}

}  // namespace

Result<Trusted> whom_to_trust(const ClientOptions& options, const std::string& local) {
  Trusted trusted;
  std::string word = options.ca;
  const char* variable = std::getenv("UNDERSTUDY_CA");
  if (word.empty() && options.data.empty() && variable) word = variable;
  if (!word.empty()) {
    ASSIGN_OR_RETURN(trusted.material, from_word(word));
    // A pipe can be read once.
    if (std::error_code ignored; fs::is_regular_file(word, ignored)) trusted.read_again = [word] { return from_word(word); };
    trusted.is_unproven = options.trust_first && local.empty();
    if (trusted.is_unproven) trusted.remember_in = remembered_file(options.name_nodes.front());
    return trusted;
  }
  if (!local.empty()) {
    ASSIGN_OR_RETURN(trusted.material, of_local_cluster(local));
    trusted.read_again = [local] { return of_local_cluster(local); };
    return trusted;
  }
  const Address& name_node = options.name_nodes.front();
  std::string file = remembered_file(name_node);
  trusted.remember_in = file;
  trusted.read_again = [file] { return from_remembered(file); };
  if (auto material = from_remembered(file); material || material.error().code != Code::kNotFound) {
    ASSIGN_OR_RETURN(trusted.material, std::move(material));
    return trusted;
  }
  if (!options.trust_first) {
    return fail(Code::kUnauthenticated,
                "nothing tells that " + printable(name_node) + " is your cluster; give --ca FILE (ca.pem in the name node's data folder) or "
                "--ca sha256:FINGERPRINT, or --trust-first to believe and remember whoever answers");
  }
  trusted.material.believe_first = true;
  return trusted;
}

Status ClientNet::set(const ClientOptions& options, const std::string& local) {
  insecure_ = !options.insecure.empty();
  if (insecure_) {
    for (const Address& address : options.name_nodes) {
      if (options.insecure == "force" || is_loopback(address)) continue;
      return fail(Code::kInvalid, address + ": --insecure is for this machine only; leave it away, or say --insecure=force");
    }
    return {};
  }
  ASSIGN_OR_RETURN(Trusted trusted, whom_to_trust(options, local));
  remember_in_ = std::move(trusted.remember_in);
  is_unproven_ = trusted.is_unproven;
  if (!is_unproven_) remembered_ = trusted.material.fingerprints;
  std::ranges::sort(remembered_);
  read_again_ = std::move(trusted.read_again);
  read_ = trusted.material;
  return credentials_.set(std::move(trusted.material));
}

bool ClientNet::read_again() {
  const auto now = read_again_ ? read_again_() : read_;
  const bool differs = now && (now->authorities != read_.authorities || now->fingerprints != read_.fingerprints);
  if (!differs) return was_replaced_;
  TlsMaterial material = *now;
  std::erase_if(material.fingerprints, [this](const Bytes& one) { return ended_.contains(one); });
  if ((material.authorities.empty() && material.fingerprints.empty()) || !credentials_.set(std::move(material))) return was_replaced_;
  read_ = *now;
  remembered_ = read_.fingerprints;
  std::ranges::sort(remembered_);
  return was_replaced_ = true;
}

void ClientNet::follow(std::vector<Bytes> fingerprints) {
  if (!remember_in_ || insecure_) return;
  is_unproven_ = false;
  TlsMaterial material = credentials_.material();
  if (!material.believe_first && material.fingerprints == fingerprints) return;
  ended_.insert(material.fingerprints.begin(), material.fingerprints.end());
  for (const Bytes& fingerprint : fingerprints) ended_.erase(fingerprint);
  material.believe_first = false;
  material.fingerprints = std::move(fingerprints);
  (void)credentials_.set(std::move(material));  // What it says is damaged changes nothing.
}

Result<std::string> ClientNet::remember_whom_it_met() {
  std::vector<Bytes> now = credentials_.material().fingerprints;
  std::ranges::sort(now);
  if (!remember_in_ || is_unproven_ || now.empty() || now == remembered_) return "";
  const std::string& file = *remember_in_;
  if (file.empty()) return fail(Code::kInvalid, "whom --trust-first met cannot be remembered; set HOME or XDG_CONFIG_HOME");
  std::string text, shown;
  for (const Bytes& fingerprint : now) {
    text += fingerprint_text(fingerprint) + "\n";
    shown += (shown.empty() ? "" : " and ") + fingerprint_text(fingerprint);
  }
  make_folders_above(file);
  RETURN_IF_ERROR(replace_text(file, text));
  const bool first = remembered_.empty();
  remembered_ = std::move(now);
  return first ? "believing the authority " + shown + " from now on" : "the cluster's authority changes: believing " + shown + " from now on";
}

}  // namespace understudy::client
