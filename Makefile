# Commands for contributors. Build, run and test need make and Go; the others name what they need.

GO        ?= go
# Runs of each fuzz target, or a time.
FUZZTIME  ?= 10000x
IMAGE     ?= weir
PREFIX    ?= /usr/local
# In make test-long, RACE=insist fails without a C compiler, and RACE=off goes without the race
# detector.
RACE      ?= auto
# Kills in a row under load: a few in make test-long, and this many in make soak.
KILLS     ?= 20
# GOMAXPROCS in each round of make stress.
ROUNDS    ?= 1 16 1 16
# The suites of make soak. The default is all of them, which SUITES=list prints.
SUITES    ?=
# make check compares with this commit. The default is where HEAD left origin/main, or else main.
BASE      ?=
# It runs new and changed tests this often, but starts no further round after this time.
REPEAT      ?= 20
REPEAT_TIME ?= 2m
# The tests that make test-clients and make test-skipped leave out, as a pattern.
SKIP      :=
VIRTUAL   := broker/internal/tests/virtual
MODULES   := . compat-tests bench testing/go testing/go/test testing/examples/go

# The linter must be compiled by a release of Go that is at least as new as the code's.
GOLANGCI ?= $(GO) run github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0
# With a cache that checkouts share, it would report the files of another one.
export GOLANGCI_LINT_CACHE := $(CURDIR)/bin/golangci

# The linters need less CPU time with fewer garbage collections.
FEW_GCS := GOGC=400 GOMEMLIMIT=4GiB

# The binary is static, so only the race detector uses cgo. With -trimpath, the binary has no paths
# of this machine, and the tests that build a copy of the tree share the build cache.
export CGO_ENABLED := 0
export GOFLAGS += -trimpath
# The linker drops what only debuggers read, for tests too. Producing it is a fifth of the compiler's work.
export GOFLAGS += -gcflags=all=-dwarf=false
# With fewer garbage collections, the compiler needs less CPU time. The limit lets four
# compilers run in 4 GiB. -toolexec affects neither the tests' environment nor the keys of the build cache.
export GOFLAGS += '-toolexec=env GOGC=400 GOMEMLIMIT=700MiB'

# Packages that start no goroutine, nor do their tests (internal/repo/lint checks that), so that the race
# detector would find nothing. It makes them several times slower.
SERIAL := broker/internal/cluster/lineage/decision broker/internal/coordinator/group broker/internal/coordinator/group/assignor \
  broker/internal/coordinator/share broker/internal/coordinator/txn broker/internal/replication/partition \
  broker/internal/request/share/inflight broker/internal/tests/sim config controller internal/report/balance protocol \
  protocol/messageset protocol/response proxy/internal/apis proxy/internal/ports schema schema/avro schema/jsonschema \
  schema/protobuf schema/readable schema/state schema/validate security/acl security/keystore

# The concurrent packages of the broker and the proxy. The merge gate gives only these to the race detector.
CORE := ./broker ./proxy ./proxy/filter/... ./controller/raft ./wal ./membership/... ./internal/net/... ./internal/sys/... \
  $(addprefix ./broker/internal/,cluster/... coordinator node remote/mirror/... remote/tier replication/replica request/... \
  tests/cluster tests/requests)

# errcheck and errorlint check the lines that have changed since this commit, which moved the packages. Code older than
# a1cfec24 was written without them.
CHECKED_SINCE := c3b5d96d

# A test that uses one of these names leaves out more than repetitions with -short, or under the race
# detector, which multiplies memory and time. internal/repo/lint checks that no helper is missing.
SHORTENING := testing\.Short|testenv\.IfShort|testenv\.RaceEnabled|testbed\.Long\b

.PHONY: help build install run check test stress test-long test-race test-race-core test-serial test-skipped test-virtual test-clients test-roundtrip test-reset test-differential test-faults soak compat bench image arm64 platforms cross-vet dist release publish fuzz gofmt golangci vet lint alerts kubernetes clean

help:
	@echo 'make build    bin/weir, a static binary'
	@echo 'make install  install it to $(PREFIX)/bin'
	@echo 'make run      build and run a broker on localhost:9092, data in ./data'
	@echo 'make check    lint and test the packages that differ from main, or from BASE=commit; repeat changed tests'
	@echo 'make test     all tests that need only Go, the long ones shortened'
	@echo 'make stress   the same tests four times: shuffled, on busy CPUs, in an awkward environment'
	@echo 'make test-long  the same tests in full, with the race detector (a C compiler)'
	@echo 'make test-virtual  only the clusters in virtual time, or those that match RUN=pattern'
	@echo 'make soak     random seeds, fuzzing and all compatibility suites, or SUITES="faults tools"; installs what they need'
	@echo 'make compat   only the compatibility suites of make soak'
	@echo 'make bench    the figures of docs/reference/benchmarks.md, beside Kafka (Java, Maven, Python, Node.js, Rust, kcat, jq, root; 110 minutes)'
	@echo 'make image    a container image, for another machine with ARCH=arm64 (Docker; with mmdebstrap, no registry)'
	@echo 'make platforms  compile the program for each platform of make dist'
	@echo 'make cross-vet  go vet for macOS and Windows'
	@echo 'make arm64    tests of files and codecs on an emulated arm64 processor (qemu-user)'
	@echo 'make dist     bin/dist: archives and packages for all platforms, SBOM and checksums (VERSION=1.2.3 HOMEPAGE=https://github.com/you/weir; Python, Node.js and Maven for their packages)'
	@echo 'make release  the commit and the tags of a release (MODULE=host/owner/weir VERSION=1.2.3)'
	@echo 'make publish  what the workflow of such a tag runs: make dist, both images, and their upload (VERSION, HOMEPAGE, REGISTRY)'
	@echo 'make fuzz     each fuzz target for FUZZTIME=$(FUZZTIME)'
	@echo 'make lint     gofmt, golangci-lint, type checks for macOS and Windows, and the checks of internal/repo/lint'
	@echo 'make alerts   the unit tests of the alert rules (promtool)'
	@echo 'make kubernetes  generate deploy/kubernetes/weir.yaml from the chart (helm)'

# -s -w leaves out what only debuggers read, a third of the binary. Stack traces stay complete.
COMMIT = $$(git describe --always --dirty --abbrev=12 --exclude='*' 2>/dev/null)
BUILD  = CGO_ENABLED=0 $(GO) build -trimpath -ldflags "-s -w -X main.commit=$(COMMIT)"
build:
	@mkdir -p bin
	$(BUILD) -o bin/weir ./cmd/weir

# With sudo, root has built the files in bin, and the next make build of the user must replace them.
install: build
	install -d '$(DESTDIR)$(PREFIX)/bin'
	install -m 755 bin/weir '$(DESTDIR)$(PREFIX)/bin/weir'
	@[ -z "$$SUDO_UID" ] || chown -R "$$SUDO_UID:$$SUDO_GID" bin

run:
	@[ -e bin/weir ] || echo 'compiling Weir, which takes two to five minutes the first time'
	@$(MAKE) --no-print-directory build
	@exec bin/weir broker

# Prints what comes next, and the seconds since make began.
BEGAN := $(shell date +%s)
say    = printf '\n== %s (%d s)\n' '$(1)' $$(($$(date +%s) - $(BEGAN)))

PACKAGES = $(GO) list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' $(TESTED)
TESTED   = ./...
COMPAT_TEST = WEIR_BIN="$(CURDIR)/bin/weir" $(GO) test -C compat-tests -vet=off -count=1

# A cached result would draw no new seed.
ifeq ($(WEIR_SEED),random)
export GOFLAGS += -count=1
endif

check: build
	@GO='$(GO)' WEIR_BIN="$(CURDIR)/bin/weir" WEIR_BINARY="$(CURDIR)/bin/weir" \
	  $(GO) run ./internal/repo/check -base '$(BASE)' -rounds '$(REPEAT)' -time '$(REPEAT_TIME)'

# Tests that take long do less if testing.Short() is true. Many tests wait for timers, so twice as
# many packages run concurrently as there are CPUs, and in each of them four tests. make lint runs vet.
test:
	@$(call say,compile bin/weir)
	@$(MAKE) --no-print-directory build
	@$(call say,compile and test each package)
	@packages=$$($(PACKAGES)) && set -- $$packages && { \
	  $(GO) test -short -vet=off -p $$(($$(getconf _NPROCESSORS_ONLN) * 2)) -parallel 4 -timeout 15m ./...; \
	  $(COMPAT_TEST) ./smoke; \
	} 2>&1 | .ci/summarize $$(($$# + 1))
	@$(call say,all passed)

stress:
	@GO='$(GO)' ROUNDS='$(ROUNDS)' .ci/stress $$($(PACKAGES))

test-long: test-race test-serial test-skipped test-virtual test-clients
	@$(call say,all passed)

# The race detector needs a C compiler that can link, so that is what is tried. By default, each
# program with the detector sleeps for a second before it exits.
test-race:
	@race=; \
	if [ "$(RACE)" != off ]; then \
	  cc=$$($(GO) env CC); \
	  if echo 'int main(void) { return 0; }' | $${cc:-cc} -x c -o /dev/null - 2>/dev/null; then race=-race; \
	  elif [ "$(RACE)" = insist ]; then echo "make: no working C compiler ($${cc:-cc}), and the race detector needs one" >&2; exit 1; fi; \
	fi; \
	set -e -- $$($(PACKAGES) | grep -vxF -e weir/internal/repo/lint $(SERIAL:%=-e weir/%)); \
	if [ -n "$$race" ]; then \
	  $(call say,packages with goroutines under the race detector); \
	  CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 $(GO) test -vet=off -race $(SHORT) -timeout 30m "$$@"; \
	else \
	  $(call say,packages with goroutines: RACE=off or no C compiler); \
	  $(GO) test -vet=off $(SHORT) -timeout 30m "$$@"; \
	fi

test-race-core:
	@$(MAKE) --no-print-directory test-race SHORT=-short TESTED='$(CORE)'

test-serial:
	@$(call say,packages without goroutines)
	$(GO) test -vet=off -timeout 30m $(SERIAL:%=./%)

# Some of these tests measure memory, and a busy machine collects garbage later, so one package runs at a time.
test-skipped:
	@$(call say,tests that are shortened by -short or the race detector)
	@selection=$$(GO='$(GO)' $(GO) run ./internal/repo/check -using '$(SHORTENING)') && $(GO) test -vet=off -p 1 -timeout 30m -skip '$(SKIP)' $$selection

# The tag makes franz-go's locks work in virtual time. One thread and fewer garbage collections save a third of the CPU
# time; make soak uses all threads. The tests need ten CPU minutes, and .ci/run gives them less than half of a CPU.
test-virtual:
	@$(call say,clusters in virtual time)
	$(GO) test -vet=off -tags synctests -exec 'env GOMAXPROCS=1 GOGC=400' -count=1 -timeout $(if $(WEIR_VIRTUAL_SOAK),0,50m) \
	  $(if $(RUN),-v -run '$(value RUN)') ./$(VIRTUAL)

test-clients: build
	@$(call say,Go clients)
	$(COMPAT_TEST) -timeout 60m -skip '$(SKIP)' .
	$(COMPAT_TEST) -skip Kafka ./pipelined

# With -short, the table of clients has four rows.
test-roundtrip: build
	$(COMPAT_TEST) -short -timeout 20m ./roundtrip

# The generated suites, only with franz-go and its share consumer.
test-reset: build
	$(COMPAT_TEST) -short -timeout 20m -run '^TestSuites$$/^franz-go' ./reset

test-differential: build
	$(COMPAT_TEST) -timeout 20m ./differential

test-faults: build
	WEIR_COMPAT_FAULTS=1m $(COMPAT_TEST) -v -timeout 20m -run '^TestFaults$$' ./faults

soak:
	@WEIR_COMPAT_KILLS=$(KILLS) .ci/soak $(SUITES)

compat:
	@$(MAKE) --no-print-directory soak SUITES=compat

bench: build
	bench/run

# deploy/layout chooses the base image. The legacy builder gives each step the architecture of its own machine.
image: build
	@command -v docker >/dev/null || { echo 'make image needs docker' >&2; exit 1; }
	@set -ex; arch='$(ARCH)'; arch=$${arch:-$$(docker version --format '{{.Server.Arch}}')}; \
	GOOS=linux GOARCH=$$arch $(BUILD) -o bin/weir-$$arch ./cmd/weir; \
	deploy/layout bin/image bin/weir-$$arch $$arch; \
	$(if $(ARCH),DOCKER_BUILDKIT=1) docker build $(if $(ARCH),--platform linux/$(ARCH)) -t $(IMAGE) $(if $(HOMEPAGE),--label 'org.opencontainers.image.source=$(HOMEPAGE)') \
	  --label "org.opencontainers.image.version=$$(bin/weir version | sed 's/^weir \([^+,]*\).*/\1/')" \
	  --label "org.opencontainers.image.revision=$(COMMIT)" bin/image

# Tests of packages that read and write bytes, compiled for arm64. An emulated processor is about
# ten times slower, so these are the packages whose code depends most on the processor. Left out are
# tests that start their own program again, because the kernel does not know how, and long tests
# with random steps, many groups, crashes, failed calls and damaged files.
ARM64 := ./wal ./wal/vfs ./protocol/... ./broker/internal/replication/partition/... ./broker/internal/request/share/inflight ./broker/internal/remote/tier/object \
  ./broker/internal/coordinator/group ./broker/internal/coordinator/txn ./broker/internal/coordinator/share ./broker/internal/coordinator/wire ./controller ./security/acl
ARM64_SKIP := ^Test(SIGKILL|FileSizeLimit|.*Walk.*|.*Many.*|CompactionModel|.*IOFails|.*Crashes|CrashAtEveryPoint|DamagedSideFiles|TornTail)$$
arm64:
	@command -v qemu-aarch64 >/dev/null || { echo 'make arm64 needs qemu-aarch64 (Debian package qemu-user)' >&2; exit 1; }
	GOARCH=arm64 $(GO) test -vet=off -short -timeout 10m -skip '$(ARM64_SKIP)' -exec qemu-aarch64 $(ARM64)

# The tests run on this system only, so another check is that the program compiles for the others.
platforms:
	$(GO) run ./internal/repo/dist -compile

# make lint only type-checks the root module for these systems, because vet compiles everything for each of them.
cross-vet:
	@set -ex; for module in $(MODULES); do GOOS=darwin $(GO) vet -C $$module ./...; done
	GOOS=windows $(GO) vet ./...

dist:
	$(GO) run ./internal/repo/dist -version '$(VERSION)' $(if $(HOMEPAGE),-home '$(HOMEPAGE)')

release:
	@deploy/tag-release '$(MODULE)' '$(VERSION)'

# An address in the environment may be meant for something else, and must not turn a rehearsal into an upload.
argument = $(if $(filter command,$(origin $(1))),$($(1)))
publish:
	@deploy/publish '$(VERSION)' '$(call argument,HOMEPAGE)' '$(call argument,REGISTRY)'

# go test fuzzes one target at a time.
fuzz:
	@status=0; for package in $$(grep -rl --include='*_test.go' '^func Fuzz' . | xargs dirname | sort -u); do \
	  for target in $$(grep -h '^func Fuzz' $$package/*_test.go | sed 's/^func \(Fuzz[A-Za-z0-9_]*\).*/\1/'); do \
	    echo "$$package $$target"; \
	    $(GO) test -vet=off -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) $$package || status=1; \
	  done; \
	done; exit $$status

# gofmt also sees the files for other systems, which golangci-lint does not load.
gofmt:
	@unformatted=$$(git ls-files -co --exclude-standard '*.go' | xargs gofmt -l); \
	[ -z "$$unformatted" ] || { echo "not gofmt-ed: $$unformatted" >&2; exit 1; }

# Lints the packages LINTED of MODULE.
golangci:
	@git cat-file -e $(CHECKED_SINCE) || { echo 'make lint needs the history of the repository: run git fetch --unshallow' >&2; exit 1; }
	@echo 'golangci-lint in $(MODULE)$(if $(TAGS), with the tag $(TAGS))'
	@cd $(MODULE) && $(FEW_GCS) $(GOLANGCI) run $(TAGS:%=--build-tags %) $(LINTED) && \
	  $(FEW_GCS) $(GOLANGCI) run $(TAGS:%=--build-tags %) --enable-only errcheck,errorlint --new-from-rev $(CHECKED_SINCE) $(LINTED)

# In a workspace, the linter analyzes the modules' dependencies once. Only the package that needs the tag gets it, so that
# lint and the tests compile the others once.
vet: gofmt
	@set -e; packages=$$($(GO) list ./...); mkdir -p bin; rm -f bin/go.work*; \
	export GOWORK='$(CURDIR)/bin/go.work'; $(GO) work init $(MODULES:%='$(CURDIR)/%'); \
	$(MAKE) --no-print-directory golangci MODULE=. \
	  LINTED="$$(echo "$$packages" | grep -vx weir/$(VIRTUAL) | sed 's/^weir/./' | xargs) $(patsubst %,./%/...,$(filter-out .,$(MODULES)))"; \
	$(MAKE) --no-print-directory golangci MODULE=. LINTED=./$(VIRTUAL) TAGS=synctests
	$(FEW_GCS) $(GO) run -C compat-tests ./internal/typecheck darwin ..
	$(FEW_GCS) $(GO) run -C compat-tests ./internal/typecheck windows ..

# The tests of bench compare the manual with the stored results.
lint: vet
	$(GO) test -vet=off -count=1 ./internal/repo/lint
	$(GO) test -C bench -vet=off -count=1 .

alerts:
	promtool test rules deploy/grafana/alerts_test.yaml

kubernetes:
	@command -v helm >/dev/null || { echo 'make kubernetes needs helm' >&2; exit 1; }
	text=$$(deploy/kubernetes/generate) && printf '%s\n' "$$text" >deploy/kubernetes/weir.yaml

clean:
	rm -rf bin
