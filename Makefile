# Understudy: build, test, run. `make help` lists the targets; docs/hacking.md says how to add things.
#
# Sources are found by wildcard: a new .cc beside its siblings is compiled, a new tests/test_<module>.cc is run.
# A target that people call first sees that the packages are there, then runs make again: nothing that was
# looked for before they came is remembered.
MAKEFLAGS += --no-builtin-rules
BUILD ?= build
# release, quick (compiled in half the time, and slower), tuned (in three times as long, and faster), asan, tsan, or fuzz for the fuzzers: each with objects of its own.
MODE ?= release
CXX := $(if $(filter default undefined,$(origin CXX)),clang++-19,$(CXX))
CCACHE := $(shell command -v ccache 2>/dev/null)
PROTOC ?= protoc
PREFIX ?= /usr/local
OUT := $(BUILD)/$(MODE)
BIN := $(if $(filter release,$(MODE)),bin,$(OUT)/bin)
PROFILE := $(BUILD)/counting/profile

ifeq ($(MODE),release)
  # Programs know the names of their functions. LINES_TOO=1 adds line numbers, for a tenth more time.
  # NDEBUG is for the headers of libraries; our own CHECKs stay.
  MODE_FLAGS := -O2 -DNDEBUG $(if $(LINES_TOO),-g1)
  # Most code runs once for a request, and gains nothing by being inlined; a sixth of its compilation does.
  INLINING := -mllvm -inline-threshold=50 -mllvm -inlinehint-threshold=100
else ifeq ($(MODE),quick)
  MODE_FLAGS := -O0
else ifeq ($(MODE),tuned)
  # Laid out by what the counting programs did in scripts/train.sh. A file that they never ran has no counts.
  MODE_FLAGS := -O2 -DNDEBUG -flto=thin -fprofile-use=$(PROFILE) -Wno-profile-instr-unprofiled -Wno-backend-plugin
else ifeq ($(MODE),counting)
  MODE_FLAGS := -O2 -DNDEBUG -fprofile-generate
else ifeq ($(MODE),asan)
  # Reports need line numbers only. Full debug information, in each test program, would add some 40 GB.
  MODE_FLAGS := -O1 -g1 -fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer
else ifeq ($(MODE),tsan)
  MODE_FLAGS := -O1 -g1 -fsanitize=thread -fno-omit-frame-pointer
else ifeq ($(MODE),fuzz)
  MODE_FLAGS := -O1 -g1 -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer
else
  $(error MODE is release, quick, tuned, asan, tsan or fuzz)
endif
MACHINE_FLAGS := $(if $(filter x86_64,$(shell uname -m)),-march=x86-64-v2)

CPPFLAGS := -I. -I$(OUT)/proto -DSPDLOG_COMPILED_LIB -DSPDLOG_SHARED_LIB -DSPDLOG_FMT_EXTERNAL -DFMT_SHARED
CXXFLAGS := -std=c++23 $(MODE_FLAGS) $(MACHINE_FLAGS) -Wall -Wextra -Werror -Wno-unused-parameter -Wno-missing-field-initializers -pthread -ffile-compilation-dir=.
# Nothing of ours throws, so a fifth of a compilation need not be spent on what would follow. The files that catch what
# libraries throw are compiled with exceptions, and without the precompiled header.
NO_THROW := -fno-exceptions
CATCHING := $(foreach source,common/base/log_files nm/main ss/main bench/main,$(OUT)/$(source).o)
LDFLAGS := -fuse-ld=lld-19 -pthread $(MODE_FLAGS)
# Programs allocate with jemalloc: a tenth less processor time for a small put (docs/decisions/0001).
# The sanitizers bring their own.
PROGRAM_LDLIBS := $(if $(filter release tuned,$(MODE)),-ljemalloc)
# common/tls/gcm_*.cc name two more, where they need them.
LDLIBS := -luv -lsqlite3 -lssl -lcrypto -lprotobuf -lspdlog -lfmt -ledit -lzstd
TEST_LDLIBS := -lgmock -lgtest -lgtest_main

PROTOS := $(wildcard common/wire/*.proto)
PROTO_OBJECTS := $(PROTOS:%.proto=$(OUT)/proto/%.pb.o)
PROTO_HEADERS := $(PROTOS:%.proto=$(OUT)/proto/%.pb.h)
LIBRARY_SOURCES := $(filter-out %/main.cc client/program/%,$(wildcard common/*/*.cc nm/*.cc nm/*/*.cc nm/*/*/*.cc ss/*.cc ss/*/*.cc client/*.cc client/*/*.cc))
# Much of a compilation is spent on what all sources include, so a folder's sources are compiled together, TOGETHER at a time;
# names in their anonymous namespaces are unique in the folder. TOGETHER=1 compiles each by itself.
TOGETHER ?= 5
together = $(patsubst %.cc,%.o,$(shell OUT='$(OUT)' TOGETHER='$(TOGETHER)' scripts/together.sh $(1)))
# These need spdlog. Each is an object of its own, which a program takes only if it calls it.
APART := common/base/log_files.cc common/uv/server_process.cc
LIBRARY_OBJECTS := $(call together,$(filter-out $(APART),$(LIBRARY_SOURCES))) $(APART:%.cc=$(OUT)/%.o)
# The HTTP parser: a library, or where Debian has none yet its C sources.
LLHTTP := $(wildcard /usr/lib/*/libllhttp.a)
LDLIBS += $(if $(LLHTTP),-l:libllhttp.a)
LLHTTP_OBJECTS := $(if $(LLHTTP),,$(patsubst %,$(OUT)/llhttp/%.o,api http llhttp))
LLHTTP_FLAGS := $(if $(LLHTTP),,-isystem /usr/share/include/llhttp -DLLHTTP_STRICT_MODE=1)
SIM_OBJECTS := $(call together,$(wildcard tests/sim/*.cc))
BENCH_OBJECTS := $(patsubst %.cc,$(OUT)/%.o,$(filter-out bench/main.cc,$(wildcard bench/*.cc)))
TEST_SOURCES := $(wildcard tests/test_*.cc)
TESTS := $(TEST_SOURCES:tests/%.cc=$(OUT)/tests/%)
DRILLS := $(wildcard test_*.sh)
FUZZERS := $(patsubst tests/fuzz/%.cc,$(OUT)/fuzz/%,$(wildcard tests/fuzz/fuzz_*.cc))
MAINS := $(wildcard nm/main.cc ss/main.cc client/main.cc bench/main.cc)
# nm/main.cc is understudy-nm; the client is plain understudy.
PROGRAMS := $(patsubst %-client,%,$(MAINS:%/main.cc=$(BIN)/understudy-%))

# Make again, on all processors unless -j was given.
# The plus hands the job slots on when make was called with -j.
AGAIN = $(MAKE) --no-print-directory $(if $(findstring -j,$(MAKEFLAGS)),,-j$(shell nproc))

.PHONY: build
build: deps  ## the programs, into bin/ (this is the default)
	+@$(AGAIN) programs

.PHONY: help
help:  ## this list
	@sed -n 's/^\([a-z-]*\):.*##  *\(.*\)/  make \1\t\2/p' Makefile | expand -t 20
	@echo "MODE=release|quick|tuned|asan|tsan chooses the build (now $(MODE)), BUILD=DIR where objects go (now $(BUILD))."

.PHONY: deps
deps:  ## install the Debian packages that are missing (scripts/deps.sh has the list)
	@scripts/deps.sh </dev/null

# Who has never built anything here does not wait for the optimizer: half of the time. From the first `make` on its programs run.
# Where ccache has something to say, a previous build in another clone perhaps, the optimized ones may cost seconds.
RUN_MODE = $(if $(filter-out release,$(MODE)),$(MODE),$(if $(wildcard $(BIN)/understudy-nm),release,$(if $(wildcard $(BUILD)/quick)$(shell \
  ccache --print-stats 2>/dev/null | grep -q '^cache_size_kibibyte[[:space:]]*[1-9]' || echo new),quick,release)))
TELL_QUICK = echo 'Compiled quickly, to begin with; once `make` has compiled faster programs, they run here.' >&2;
.PHONY: run
run:  ## build, start a cluster under ./var and open the shell (or run the commands on standard input)
	+@{ $(MAKE) --no-print-directory deps $(if $(filter release quick,$(MODE)),FOR=programs) && $(AGAIN) MODE=$(RUN_MODE) servers; } >&2 </dev/null
	@$(if $(filter quick,$(RUN_MODE)),$(TELL_QUICK)) \
	  BIN=$(if $(filter release,$(RUN_MODE)),bin,$(BUILD)/$(RUN_MODE)/bin) scripts/run.sh

.PHONY: cluster
cluster: build  ## like run, with the servers' logs interleaved in colour
	@BIN=$(BIN) scripts/run.sh --logs

.PHONY: test
test: deps  ## build and run every test and drill (ONLY='test_path test_sim*' for some; REWRITE=1 fills in scripts)
	+@$(AGAIN) programs tests fuzzers
	@BIN=$(BIN) OUT=$(OUT) scripts/run_tests.sh $(TESTS) $(DRILLS) tests/fuzz/test_fuzz.sh tests/test_style.sh

# What the campaign is told in the environment: tests/test_sim_random.cc.
.PHONY: sim
sim: deps  ## the campaign: random clusters under faults, SEEDS=100 (default 25) from FIRST=1, or SEED=42, or SCRIPT=FILE
	+@$(AGAIN) $(OUT)/tests/test_sim_random $(OUT)/tests/test_cluster_scripts
	@SIM_COMMIT=$$(git describe --always --dirty 2>/dev/null) SIM_FAILURES=$(OUT)/sim-failures SEEDS=$${SEEDS:-25} TWICE=$${TWICE-1} \
	  SHRINK_SECONDS=$${SHRINK_SECONDS:-120} $(OUT)/tests/test_sim_random --gtest_filter='Campaign.*' --gtest_brief=1
	@[ -n "$$SEED$$SCRIPT" ] || OUT=$(OUT) SEEDS=5 scripts/run_tests.sh $(OUT)/tests/test_cluster_scripts

.PHONY: sweep
sweep: deps  ## one fault at every place of a whole cluster's disks: power cuts, failed calls, full disks (SWEEP_STEP=1)
	+@$(AGAIN) $(OUT)/tests/test_sim_sweeps $(OUT)/tests/test_store_space
	@SWEEP_STEP=$${SWEEP_STEP:-1} TEST_SECONDS=$${TEST_SECONDS:-7200} OUT=$(OUT) scripts/run_tests.sh $(OUT)/tests/test_sim_sweeps $(OUT)/tests/test_store_space

.PHONY: bench
bench: deps  ## a short run of every measurement, one JSON line each (bench/README.md)
	+@{ $(AGAIN) programs; } >&2
	@BIN=$(BIN) bench/run.sh

.PHONY: bench-peers
bench-peers: deps  ## small files beside Redis and Ceph, which are installed and run on loopback (bench/peers.sh)
	+@{ $(AGAIN) programs; } >&2
	@BIN=$(BIN) bench/peers.sh

.PHONY: chaos
chaos: deps  ## the campaign's clients on real processes that are killed, stopped and cut off: MINUTES=10 (default 5)
	+@$(AGAIN) programs $(OUT)/tests/test_chaos
	@BIN=$(BIN) MINUTES=$${MINUTES:-5} $(OUT)/tests/test_chaos --gtest_brief=1

.PHONY: fuzz
fuzz: deps  ## the fuzzers under sanitizers, FUZZ_SECONDS=60 each (ONLY=fuzz_document for one; KEEP=1 keeps what covers more)
	+@$(MAKE) --no-print-directory MODE=fuzz $(if $(findstring -j,$(MAKEFLAGS)),,-j$(shell nproc)) fuzzers
	@OUT=$(BUILD)/fuzz scripts/fuzz.sh

# All is five to fifteen times slower then: fewer seeds and places, the same tests.
.PHONY: asan tsan
asan tsan: export SEEDS ?= 2
asan tsan: export SWEEP_STEP ?= 1999
asan:  ## every test under the address and undefined-behaviour sanitizers
	@$(MAKE) --no-print-directory test MODE=asan
tsan:  ## every test under the thread sanitizer
	@$(MAKE) --no-print-directory test MODE=tsan

.PHONY: lint
lint: deps  ## what is checked without running: layers, coroutine rules, file lengths, the style of new files, the scripts' syntax
	@for script in $(wildcard scripts/*.sh bench/*.sh tests/*.sh tests/fuzz/*.sh) $(DRILLS) .ci/run; do bash -n "$$script" || exit 1; done
	+@$(AGAIN) $(OUT)/tests/test_layers
	@TIDY=all OUT=$(OUT) scripts/run_tests.sh $(OUT)/tests/test_layers tests/test_style.sh

.PHONY: install
install: build  ## the programs into $(DESTDIR)$(PREFIX)/bin
	@install -d $(DESTDIR)$(PREFIX)/bin
	@install -m 755 $(filter-out %-bench,$(PROGRAMS)) $(DESTDIR)$(PREFIX)/bin

.PHONY: package
package: build  ## Debian packages of client and servers, into $(BUILD)/packages
	@BIN=$(BIN) CONTAINED='$(CONTAINED) $(CONTAINED_TOO)' scripts/package.sh $(BUILD)/packages

.PHONY: clean
clean:  ## forget what was built
	@rm -rf $(BUILD) bin

# ---- What the targets above make, once the packages are there ----

.PHONY: all programs servers tests fuzzers
all: $(OUT)/libunderstudy.a programs
programs: $(PROGRAMS) ; @:
servers: $(filter-out %-bench,$(PROGRAMS)) ; @:
tests: $(TESTS) ; @:
fuzzers: $(FUZZERS) ; @:

# Rewritten when it would change: another compiler, other flags or a source that came or went rebuilds what it must.
# g++ 12 miscompiles coroutine expressions (docs/hacking.md), so only clang may be the compiler.
$(OUT)/flags: FORCE
	@mkdir -p $(@D)
	@{ $(CXX) --version | head -n 1; echo '$(CXX) $(CPPFLAGS) $(CXXFLAGS) $(NO_THROW)'; echo '$(INLINING)'; $(if $(filter tuned,$(MODE)),cksum <$(PROFILE);) } > $@.new
	@head -n 1 $@.new | grep -q clang || { echo "error: $(CXX) is not clang; g++ miscompiles coroutines (docs/hacking.md)" >&2; exit 1; }
	@if cmp -s $@.new $@; then rm $@.new; else mv $@.new $@; fi
$(OUT)/sources: FORCE
	@mkdir -p $(@D)
	@echo '$(LIBRARY_OBJECTS) $(PROTO_OBJECTS) $(SIM_OBJECTS) $(BENCH_OBJECTS)' | cmp -s - $@ || \
	  echo '$(LIBRARY_OBJECTS) $(PROTO_OBJECTS) $(SIM_OBJECTS) $(BENCH_OBJECTS)' > $@
FORCE:
.PHONY: FORCE

ifeq ($(MODE),tuned)
$(OUT)/flags: $(PROFILE)
$(PROFILE): FORCE
	+@$(MAKE) --no-print-directory MODE=counting $@
else ifeq ($(MODE),counting)
# Counts are written by exit(), which the client leaves out.
$(OUT)/client/main.o: private OWN_FLAGS := -D_exit=exit
$(PROFILE): $(PROGRAMS) scripts/train.sh
	@BIN=$(BIN) scripts/train.sh $@
endif

$(OUT)/libunderstudy.a: $(LIBRARY_OBJECTS) $(PROTO_OBJECTS) $(LLHTTP_OBJECTS) $(OUT)/sources
	@rm -f $@; llvm-ar-19 rcsT $@ $(filter %.o,$^)

# Parsed once for all sources, and on top of it what most sources of one part include (PCH= builds without). ccache takes
# the .sum beside each for it, which is the same in every clone.
PCH := $(OUT)/precompiled.pch
SHARED_nm := nm/catalogue/catalogue.h nm/servers/server_calls.h nm/failover/failover_driver.h
SHARED_ss := ss/store/core.h ss/store/contents.h ss/serving/server_state.h
SHARED_client := client/session/session.h client/commands/commands.h
SHARED_tests := gmock/gmock.h filesystem fstream random common/uv/uv_runtime.h tests/sim/cluster.h nm/catalogue/catalogue.h \
  ss/store/core.h ss/storage_server.h
OWN_PCH = $(PCH)
INCLUDE_PCH = $(if $(PCH),-include-pch $(OWN_PCH))
export CCACHE_SLOPPINESS := pch_defines,time_macros
export CCACHE_PCH_EXTSUM := 1
# A second clone of the same text compiles nothing: no path of this one gets into an object or its key. What a
# source includes is taken from the compiler's own list (-MD, with the system's headers), not from a run of the preprocessor.
export CCACHE_BASEDIR := $(CURDIR)
export CCACHE_NOHASHDIR := 1
export CCACHE_DEPEND := 1
$(PCH): common/wire/precompiled.h $(OUT)/flags | $(PROTO_HEADERS)
	@echo "  PCH $<"
	@$(CXX) $(CPPFLAGS) $(CXXFLAGS) $(NO_THROW) -E -x c++-header $< | sha256sum > $@.sum
	@$(CXX) $(CPPFLAGS) $(CXXFLAGS) $(NO_THROW) -MMD -MP -x c++-header -Xclang -fno-pch-timestamp -fpch-instantiate-templates -o $@ $<
$(OUT)/shared-%.h: FORCE
	@mkdir -p $(@D)
	@printf '#include <%s>\n' $(SHARED_$*) | cmp -s - $@ || printf '#include <%s>\n' $(SHARED_$*) > $@
$(OUT)/shared-%.pch: $(OUT)/shared-%.h $(PCH)
	@echo "  PCH $<"
	@{ cat $(PCH).sum; $(CXX) $(CPPFLAGS) $(CXXFLAGS) $(NO_THROW) -E -x c++-header $<; } | sha256sum > $@.sum
	@$(CXX) $(CPPFLAGS) $(CXXFLAGS) $(NO_THROW) -include-pch $(PCH) -MMD -MP -x c++-header -Xclang -fno-pch-timestamp -fpch-instantiate-templates -o $@ $<
# $(1): a part, $(2): its objects.
define SHARE
$(2): $(OUT)/shared-$(1).pch
$(2): private OWN_PCH = $(OUT)/shared-$(1).pch
endef
ifneq ($(PCH),)
  $(foreach part,nm ss client,$(eval $(call SHARE,$(part),$(filter $(OUT)/together/$(part)-%,$(LIBRARY_OBJECTS)))))
  $(eval $(call SHARE,tests,$(TESTS:=.o) $(SIM_OBJECTS)))
endif

# With its memory in huge pages the compiler is a tenth faster.
COMPILER = GLIBC_TUNABLES=glibc.malloc.hugetlb=1 $(CCACHE) $(CXX)
# What runs for every byte, or for every file of a tree.
$(PROTO_OBJECTS) $(foreach part,common ss-store ss-index ss-calls ss-serving,$(OUT)/together/$(part)-%.o): private INLINING =
define COMPILE
@mkdir -p $(@D)
@echo "  CXX $<"
@$(COMPILER) $(CPPFLAGS) $(CXXFLAGS) $(INLINING) $(NO_THROW) $(OWN_FLAGS) $(INCLUDE_PCH) -MD -MP -c -o $@ $<
@sed -i 's| /[^ ]*||g; /^\/.*:$$/d' $(@:.o=.d)
endef
$(OUT)/%.o: %.cc $(PCH) $(OUT)/flags | $(PROTO_HEADERS)
	$(COMPILE)
$(OUT)/together/%.o: $(OUT)/together/%.cc $(PCH) $(OUT)/flags | $(PROTO_HEADERS)
	$(COMPILE)

$(OUT)/proto/%.pb.cc $(OUT)/proto/%.pb.h &: %.proto
	@mkdir -p $(OUT)/proto
	@$(PROTOC) --cpp_out=$(OUT)/proto $<

# Behind all of the headers: one that is written while it is read is in no cache.
$(OUT)/proto/%.pb.o: $(OUT)/proto/%.pb.cc $(OUT)/flags | $(PROTO_HEADERS)
	@echo "  CXX $<"
	@$(COMPILER) $(CPPFLAGS) $(CXXFLAGS) $(INLINING) -MD -MP -c -o $@ $<

# Of a template that many sources use the linker keeps the first copy, so what is not optimized comes last.
$(OUT)/tests/%: $(OUT)/tests/%.o $(SIM_OBJECTS) $(OUT)/libunderstudy.a
	@echo "  LD  $@"
	@$(CXX) $(LDFLAGS) -o $@ $(LIBRARY_OBJECTS) $(PROTO_OBJECTS) $(SIM_OBJECTS) $< $(OUT)/libunderstudy.a $(TEST_LDLIBS) $(LDLIBS)

$(CATCHING): private NO_THROW =
$(CATCHING): private INCLUDE_PCH =
# These only read their command lines.
$(filter %/main.o,$(CATCHING)): private OWN_FLAGS := -O0

# Tests are run once for each time they are compiled. The header that was parsed at -O2 serves them all the same.
$(OUT)/tests/test_%.o: OWN_FLAGS := -O0 -Xclang -fno-validate-pch
# This one searches all sources.
$(OUT)/tests/test_layers.o: OWN_FLAGS := -O1 -Xclang -fno-validate-pch

$(OUT)/common/http/%.o $(OUT)/together/common-http-%.o: OWN_FLAGS := $(LLHTTP_FLAGS)
$(OUT)/llhttp/%.o: /usr/share/llhttp/%.c $(OUT)/flags
	@mkdir -p $(@D)
	@$(CCACHE) $(CXX) -x c $(MODE_FLAGS) $(MACHINE_FLAGS) $(LLHTTP_FLAGS) -c -o $@ $<

# A fuzzer follows the branches of what was built for it: of everything in MODE=fuzz, else of its own file only.
$(OUT)/tests/fuzz/%.o: OWN_FLAGS := -O1 -fsanitize=fuzzer-no-link
$(OUT)/tests/fuzz/%.o: INCLUDE_PCH =
$(OUT)/fuzz/%: $(OUT)/tests/fuzz/%.o $(SIM_OBJECTS) $(OUT)/libunderstudy.a
	@mkdir -p $(@D)
	@echo "  LD  $@"
	@$(CXX) $(LDFLAGS) -fsanitize=fuzzer -o $@ $< $(SIM_OBJECTS) $(OUT)/libunderstudy.a -lgmock -lgtest $(LDLIBS)

# Every command pays for loading the client's libraries, so it contains the dearest of them (docs/decisions/0001).
NOT_LOADED := spdlog
ifneq ($(filter release tuned,$(MODE)),)
  LIBRARY_FOLDER := /usr/lib/$(shell uname -m)-linux-gnu
  CONTAINED := $(wildcard $(patsubst %,$(LIBRARY_FOLDER)/lib%.a,protobuf sqlite3 jemalloc_pic))
  NOT_LOADED += $(subst _pic,,$(CONTAINED:$(LIBRARY_FOLDER)/lib%.a=%))
  CLIENT_OBJECTS := $(OUT)/client/program/lazy_descriptors.o
  CLIENT_LDFLAGS := -Wl,--wrap=_ZN6google8protobuf8internal20AddDescriptorsRunnerC1EPKNS1_15DescriptorTableE
  # A shared fmt would load the C++ library all the same.
  ifneq ($(findstring .so.9.,$(realpath $(LIBRARY_FOLDER)/libfmt.so)),)
    NOT_LOADED += fmt
    CLIENT_OBJECTS += $(OUT)/client/program/contained_fmt.o
    CLIENT_LDFLAGS += -static-libstdc++ -static-libgcc
    CONTAINED_TOO = /usr/include/fmt/format-inl.h $(shell $(CXX) -print-file-name=libstdc++.a)
  endif
endif
$(BIN)/understudy: $(CLIENT_OBJECTS)
$(BIN)/understudy: private LDLIBS := $(CLIENT_OBJECTS) $(CLIENT_LDFLAGS) $(CONTAINED) $(filter-out $(NOT_LOADED:%=-l%),$(LDLIBS) $(PROGRAM_LDLIBS))
$(BIN)/understudy: private PROGRAM_LDLIBS :=

parts_of = $(filter $(OUT)/together/common-% $(OUT)/together/$(1:bench=client)-%,$(LIBRARY_OBJECTS)) $(PROTO_OBJECTS) \
  $(if $(filter bench,$(1)),$(BENCH_OBJECTS))
define PROGRAM_RULE
$(patsubst %-client,%,$(1:%/main.cc=$(BIN)/understudy-%)): $(OUT)/$(1:.cc=.o) $(if $(filter bench/%,$(1)),$(BENCH_OBJECTS)) $(OUT)/libunderstudy.a
	@mkdir -p $$(@D)
	@echo "  LD  $$@"
	@$(CXX) $(LDFLAGS) -o $$@ $(call parts_of,$(1:%/main.cc=%)) $$< $(OUT)/libunderstudy.a $$(LDLIBS) $$(PROGRAM_LDLIBS)
endef
$(foreach main,$(MAINS),$(eval $(call PROGRAM_RULE,$(main))))

-include $(shell find $(OUT) -name '*.d' 2>/dev/null)
.SECONDARY:
.DELETE_ON_ERROR:
