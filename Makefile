# Everything a developer or CI does with this repository. `make help` lists it, under the headings that begin with ##@.

# macOS has GNU make 3.81, which ignores .SHELLFLAGS, and bash 3.2.
SHELL := /bin/bash -eu -o pipefail
.DEFAULT_GOAL := help

# One set of flags for builds and tests, so that they share what is compiled. DWARF takes time to write, and no binary keeps it.
export GOFLAGS := $(GOFLAGS) -trimpath -gcflags=all=-dwarf=false
# The compiler needs a third less time if it collects less garbage. An exported GOGC would also reach tests and nodes.
# `make build` and `make run` do without it, because they also run on machines with little memory.
check check-static test test-integration race race-changed e2e full-tools: export GOFLAGS := $(GOFLAGS) '-toolexec=env GOGC=400 GOMEMLIMIT=1500MiB'
# On Linux, Go looks only for GCC.
ifeq ($(origin CC)$(shell command -v gcc),default)
ifneq ($(shell command -v clang++),)
export CC  := clang
export CXX := clang++
endif
endif
# Property tests draw the same values each time; RAPID_SEED=0 draws others.
export RAPID_SEED ?= 1

# The pinned versions of tools, and the rules that install them in $(TOOLS).
include scripts/setup/tools.mk

# The binary's version is VERSION, for sources without git. Otherwise it follows from a tag, or from the last release.
BUILD_VERSION := $(or $(VERSION),$(shell scripts/version/version.sh))
GO_LDFLAGS    := -s -w $(if $(BUILD_VERSION),-X github.com/tallygate/tallygate/node/version.Version=$(BUILD_VERSION))

# For a test binary with DuckDB, mold takes half the time of GNU ld. GCC knows it from version 12 on. This is evaluated
# in each recipe, after the setup has installed what it can. `make check` vets.
C_COMPILER = $(if $(filter default,$(origin CC)),$$(go env CC),$(CC))
MOLD       = $(shell $(C_COMPILER) -fuse-ld=mold -Wl,--version >/dev/null 2>&1 && echo -extldflags=-fuse-ld=mold)
TEST_FLAGS = -vet=off -ldflags='-w $(MOLD)'
# More packages run at once than there are processors, because many tests mostly wait. The time limit is for a very busy machine.
SIDE_BY_SIDE = -p $$(($$(getconf _NPROCESSORS_ONLN) + 2))
QUICK_TESTS  = -short $(TEST_FLAGS) -timeout 60m $(SIDE_BY_SIDE)
LONG_TESTS   = -count=1 $(TEST_FLAGS)

# macOS has shasum, and older versions lack sha256sum.
SHA256 := $(if $(shell command -v sha256sum),sha256sum,shasum -a 256)

# Styles, scripts and logos are committed as built; UI_SUMS has the hashes of their sources.
# The order of make's sort is the same in every locale.
UI_SOURCES := $(sort $(wildcard ui/page/assets/src/* ui/*/*.css)) ui/build.mjs ui/world.mjs ui/badge/logos.mjs ui/package.json ui/package-lock.json
UI_SUMS    := ui/page/assets/sources.sha256
NODE_MODULES := ui/node_modules/.package-lock.json
# Go decides whether a binary is up to date, because it also knows the tags, the flags and its own version.
SOURCES := FORCE $(UI_SUMS)

# A demonstration keeps its data apart from a node's, unless DATA says where.
DEMO_DATA := $(DATA)
# A node would take PORT for the port of a hosting platform, and warn while the demonstration is prepared on another one.
unexport PORT

comma := ,
space := $(subst ,, )

FUZZTIME ?= 60s
DATA     ?= data
SEED     ?= 0
SEEDS    ?= 20
STEPS    ?= 40
DURATION ?= 30m
BASE     ?= main
PREVIOUS := $(shell awk 'END { print $$1 }' scripts/releases.txt)
ARCH     := $(shell go env GOARCH 2>/dev/null)

##@ Build and run

.PHONY: help
help: ## List these targets
	@awk -F':.*## ' '/^##@ /{printf "\n%s\n", substr($$0, 5)} /^[a-z0-9-]+:.*## /{printf "  \033[1m%-16s\033[0m %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: run
run: build bin/demo ## Build and start a node with a year of made-up downloads, in .demo. NODES=3 starts a cluster; PORT=8080, ADDRESS=127.0.0.1; DATA=DIR gets no made-up events
	@exec bin/demo $(if $(NODES),--nodes $(NODES)) $(if $(DEMO_DATA),--data-dir '$(DEMO_DATA)') $(if $(PORT),--port $(PORT)) $(if $(ADDRESS),--address $(ADDRESS))

.PHONY: demo
demo: run ## The same as run

.PHONY: build
build: bin/tallygate ## Build bin/tallygate. VERSION=v1.2.0 for sources without git

bin/tallygate: $(SOURCES) | setup-build
	@[ -e $@ ] || echo "The first build takes several minutes, because it downloads and compiles all dependencies."
	CGO_ENABLED=1 go build -v -buildvcs=auto -ldflags '$(GO_LDFLAGS)' -o $@ ./node/tallygate 2>&1 | scripts/setup/progress.sh ./node/tallygate

# Without cgo, the same program is only the client. It needs no C compiler, for any system.
CLIENTS := $(foreach arch,amd64 arm64,bin/client/linux-$(arch)/tallygate bin/client/darwin-$(arch)/tallygate bin/client/windows-$(arch)/tallygate.exe)
CLIENT  := bin/client/linux-$(ARCH)/tallygate

$(CLIENTS): PLATFORM = $(subst -, ,$(notdir $(@D)))
$(CLIENTS): $(SOURCES)
	CGO_ENABLED=0 GOOS=$(word 1,$(PLATFORM)) GOARCH=$(word 2,$(PLATFORM)) go build -buildvcs=auto -ldflags '$(GO_LDFLAGS)' -o $@ ./node/tallygate

.PHONY: clients
clients: $(CLIENTS) ## The client for Linux, macOS and Windows on amd64 and arm64, into bin/client

bin/demo: FORCE | setup-build
	go build -ldflags '-s -w' -o $@ ./scripts/demo

.PHONY: geo
geo: build ## Download the free databases of countries and networks for the node in DATA
	bin/tallygate geo update --data-dir '$(DATA)'

.PHONY: clean
clean: ## Remove what was built (not DATA)
	rm -rf bin .tools ui/node_modules

SETUPS := $(addprefix setup-,build amd64 arm64 ui test clients load bench logs pictures package release)
.PHONY: $(SETUPS)
$(SETUPS): setup-%:
	@scripts/setup/packages.sh $*

##@ Test

# End-to-end tests use the binary that was built, instead of linking one for each package.
check-client test test-integration e2e e2e-operators e2e-load e2e-clients chaos soak life conformance: export TALLYGATE_E2E_BINARY := $(CURDIR)/bin/tallygate

# Without npm, the tests that need axe-core are skipped.
.PHONY: test-modules
test-modules: setup-test
	@if command -v npm >/dev/null; then $(MAKE) --no-print-directory --silent $(NODE_MODULES) || [ -z "$${REQUIRE_PACKAGES:-}" ]; fi

# Tests mount disks, create namespaces and read /proc.
.PHONY: on-linux
on-linux:
	@[ "$$(uname)" = Linux ] || { echo "The tests need Linux. Run them in a container or a virtual machine; make run works without one." >&2; exit 1; }

# PowerShell comes from conda-forge. Without micromamba, only e2e-full insists on it.
OPTIONAL_TOOLS := $(if $(shell command -v micromamba),$(TOOLS)/powershell/pwsh)

.PHONY: test-tools
test-tools: on-linux setup-test test-modules $(TOOLS)/crane $(TOOLS)/pebble $(TOOLS)/uv $(OPTIONAL_TOOLS) ## Install the clients and the browser that tests use

# The tests have two tiers. HEAVY lists the packages whose tests start whole nodes, clusters, browsers or shells, or fill many stores.
# The slowest come first. All other packages are light, and so is the tour.
HEAVY := ./ui/pagetest ./scripts/e2e/... ./analytics/archive ./analytics/store ./node ./analytics ./analytics/peers ./analytics/report \
	./cluster ./node/api/importexport ./node/cli ./node/datadir/restore ./routing/protocol/install ./scripts/...
TOUR  := ./scripts/e2e/tour

packages             = $(or $(shell go list -e -find $(1)),$(error go list finds no packages for $(1)))
INTEGRATION_PACKAGES = $(filter-out $(call packages,$(TOUR)),$(call packages,$(HEAVY)))
LIGHT_PACKAGES       = $(filter-out $(INTEGRATION_PACKAGES),$(call packages,$(TOUR) ./...))

# run_tests runs the quick tests of some packages, and keeps their events in bin/NAME.json: $(call run_tests,NAME,PACKAGES).
run_tests = TALLYGATE_E2E_BUILD=$$([ ! -e bin/tallygate ] || $(SHA256) <bin/tallygate) \
	go test -json $(QUICK_TESTS) $(2) | tee bin/$(1).json | bin/testreport follow

bin/testreport: FORCE | setup-build
	@go build -buildvcs=false -o $@ ./scripts/testreport

PACKAGE_PATTERNS := $(addprefix ./,$(PACKAGE:./%=%))

.PHONY: test
ifeq ($(PACKAGE),)
test: on-linux build bin/testreport ## The light tests, and a tour with the real binary. PACKAGE=ui/... tests one part, of either tier; ARGS='-run NAME' goes to go test
	@echo "Testing the light packages and the tour. The first run takes several minutes."
	@$(call run_tests,test,$(LIGHT_PACKAGES) $(value ARGS))
	@echo "make test-integration adds the store, whole nodes, clusters and pages, with real clients and a browser, which it installs."
else
# Only the tests in scripts start the binary.
test: on-linux $(if $(filter ./scripts% ./...,$(PACKAGE_PATTERNS)),build) bin/testreport
	@$(call run_tests,test-package,$(PACKAGE_PATTERNS) $(value ARGS))
endif

# Long tests, and those with helm or Caddy, which take minutes to build, are left to e2e-full.
.PHONY: test-integration
test-integration: on-linux build test-tools bin/testreport ## All other packages: the store, whole nodes, clusters and pages. It installs real clients and a browser
	@echo "The integration tests take up to half an hour on two slow cores."
	@status=0; \
	$(call run_tests,test-integration,$(INTEGRATION_PACKAGES) $(value ARGS)) || status=$$?; \
	scripts/setup/packages.sh --advise test; \
	exit $$status

.PHONY: slowest
slowest: bin/testreport ## The ten slowest tests of the last make test and make test-integration
	@bin/testreport slowest bin/test.json bin/test-integration.json

##@ Check

.PHONY: check check-static
check-static: format-check vet lint workflows generated check-licenses vulnerabilities
check: check-static check-client check-reference ## Format, vet, lint, workflows, the client, generated files, known vulnerabilities

# Each client compiles all dependencies again. So the two tiers of tests build none, `make check` one, and `make verify` one for each
# other system: our code doesn't differ by architecture.
.PHONY: check-client other-clients
check-client: build $(CLIENT)
	TALLYGATE_E2E_CLIENT=$(CURDIR)/$(CLIENT) go test -count=1 $(TEST_FLAGS) $(VERBOSE) ./scripts/e2e -run '^TestClientWithoutCgo'
other-clients: bin/client/darwin-arm64/tallygate bin/client/windows-amd64/tallygate.exe

.PHONY: fmt
fmt: $(TOOLS)/golangci-lint ## Format the code
	$(TOOLS)/golangci-lint fmt ./...

.PHONY: lint
lint: $(TOOLS)/golangci-lint ## Lint
	$(TOOLS)/golangci-lint run ./...

.PHONY: format-check workflows vet generated vulnerabilities
format-check: $(TOOLS)/golangci-lint
	@$(TOOLS)/golangci-lint fmt --diff ./... || { echo "format-check failed; if it shows differences, run 'make fmt'" >&2; exit 1; }
workflows: $(TOOLS)/actionlint
	$(TOOLS)/actionlint
# With -trimpath, files generated by cgo can come from the build cache of another clone.
# They name their source there, which vet and linters read. So our one package with cgo gets a flag that has no effect, but
# differs between clones. Without -trimpath, all dependencies would be compiled a second time.
vet lint: export GOFLAGS += -gcflags=github.com/tallygate/tallygate/analytics/store=-D=clone$(firstword $(shell pwd | cksum))
vet: | setup-build
	go vet ./...
generated:
	go mod verify
	go mod tidy -diff
	@if grep -n '"resolved"' ui/package-lock.json; then \
	  echo "ui/package-lock.json carries download addresses: run 'npm install' in ui/ with its .npmrc" >&2; exit 1; fi
	@$(MAKE) --no-print-directory ui
	@if ! git diff --quiet -- ui/page/assets ui/badge/dist || [ -n "$$(git ls-files -o --exclude-standard ui/page/assets ui/badge/dist)" ]; then \
	  echo "ui/page/assets/dist is not what its sources make: commit what 'make ui' has built" >&2; exit 1; fi
vulnerabilities: $(TOOLS)/govulncheck
	@scripts/vulnerabilities.sh $(TOOLS)/govulncheck

##@ Generate files

$(NODE_MODULES): ui/package.json ui/package-lock.json | setup-ui
	cd ui && npm ci --no-audit --no-fund --loglevel=error
	@touch $@

# Builds them again only where a source has changed. Without a change, nobody needs Node.js.
.PHONY: FORCE
$(UI_SUMS): FORCE
	@$(SHA256) -c $@ >/dev/null 2>&1 || $(MAKE) ui

.PHONY: ui
ui: $(NODE_MODULES) ## Build the styles, scripts and logos of the admin pages, to be committed
	cd ui && node build.mjs
	$(SHA256) $(UI_SOURCES) >$(UI_SUMS)

# Tests write the generated pages. They take seconds, once the packages are compiled.
REFERENCE = go test -count=1 $(TEST_FLAGS) ./node ./node/cli -run '^TestReference'
.PHONY: reference check-reference
reference: | setup-build ## Write the pages of docs/reference that are generated from the code
	$(REFERENCE) -update
check-reference: | setup-build
	$(REFERENCE)

# scripts/licenses/modules.go repeats the platforms and build tags of a release.
.PHONY: licenses check-licenses
licenses: $(NODE_MODULES) ## Write the licenses and notices of all that a release contains, to be committed
	go run ./scripts/licenses
check-licenses: $(NODE_MODULES)
	go run ./scripts/licenses -check

.PHONY: screenshots
screenshots: build setup-pictures ## The pictures that the docs use, of a real node with made-up requests. ALL=1 takes every page, into bin/screenshots
	go run ./scripts/screenshots $(if $(ALL),-all)

##@ Test in depth

# Each of these targets is one test command, and together they run every test once, in its longest form.
LONG_TARGETS := race e2e e2e-operators e2e-load e2e-clients life chaos

.PHONY: e2e-full
e2e-full: full-tools $(LONG_TARGETS) ## All tests, by the targets from race to chaos; as root

# The binary of a released commit. Tests can't download its modules, because their network is closed.
bin/released/%/tallygate: | setup-build
	rm -rf $(@D)/source && mkdir -p $(@D)/source
	git archive $* | tar -x -C $(@D)/source
	go build -C $(@D)/source -buildvcs=false -o ../new ./node/tallygate
	mv $(@D)/new $@ && rm -r $(@D)/source

ENGINES := $(TOOLS)/versitygw $(TOOLS)/trino-server $(TOOLS)/deltalake-python $(patsubst %,bin/released/%/tallygate,9c62e965 d301c647 $(PREVIOUS))

FULL_TOOLS := $(addprefix $(TOOLS)/,helm caddy gitea nfpm powershell/pwsh conformance regctl oras containerd-2/ctr moby-2/dockerd imagecopy mailpit)

.PHONY: full-tools
full-tools: test-tools setup-clients $(FULL_TOOLS) $(ENGINES) ## Install what long tests skip without: all container clients, helm, Caddy, Gitea, PowerShell, an S3 server, Trino, mail servers

.PHONY: race
race: test-modules ## The tests of all packages outside scripts, also the long ones, under the race detector
	VERSITYGW=$(wildcard $(TOOLS)/versitygw) go test -race $(LONG_TESTS) -timeout 90m $(SIDE_BY_SIDE) $(VERBOSE) $(filter-out $(call packages,./scripts/...),$(call packages,$(HEAVY) ./...))

# The race detector makes these skip some tests.
UNRACED := ./routing ./routing/event/variables

# These have their own targets.
E2E_APART := $(addprefix ./scripts/e2e/,load clients life cluster)

.PHONY: e2e
e2e chaos: export TALLYGATE_E2E_CLIENT := $(CURDIR)/$(CLIENT)
e2e: build $(CLIENT) test-tools ## The tests in scripts, also the long ones, except those of the next five targets; the client sends their commands
	go test $(LONG_TESTS) -timeout 90m $(SIDE_BY_SIDE) -v $(filter-out $(call packages,$(E2E_APART)),$(call packages,./scripts/e2e/... ./scripts/... $(UNRACED)))

.PHONY: e2e-operators
e2e-operators: build test-tools ## The browser tests that need an idle machine
	go test $(LONG_TESTS) -timeout 20m -v -run 'TestOperators|TestEachType' ./scripts/e2e -long

.PHONY: e2e-load
e2e-load: build test-tools ## 5,000 pulls, and 100 blobs of 100 MiB
	go test $(LONG_TESTS) -timeout 20m -v ./scripts/e2e/load -full

.PHONY: e2e-clients
e2e-clients: build full-tools ## Every container client in every case; as root. MATRIX=FILE writes what was run
	go test $(LONG_TESTS) -timeout 20m -v ./scripts/e2e/clients -full $(if $(MATRIX),-write $(abspath $(MATRIX)))

# Nodes often wait for their timers, so more sequences run at once than there are processors.
.PHONY: life
life: build ## Random sequences of imports, corrections, transfers, restores and more: do the figures stay true? SEEDS=20 of STEPS=40; SEED=N or PLAY=STEP,... repeats one; KINDS=NAME,... selects steps
	go test $(LONG_TESTS) -timeout 0 -v -parallel $$(($$(getconf _NPROCESSORS_ONLN) * 2)) ./scripts/e2e/life -seeds $(SEEDS) -steps $(STEPS) -seed $(SEED) -play '$(PLAY)' -kinds '$(KINDS)' $(if $(PATIENCE),-patience $(PATIENCE)) -artifacts -outputdir $(CURDIR)/bin

# These tests mostly wait, so more of them run at once than there are processors.
.PHONY: chaos
chaos: build $(CLIENT) setup-test $(patsubst %,bin/released/%/tallygate,$(PREVIOUS) d301c647) ## The long cluster tests: kills, power and network cuts, damaged files, garbage, upgrades, pairs of operations; as root. SEED=N repeats a run; JOBS=1 runs one test at a time; SHARD=2/3 runs the second of three parts
	go test -c $(TEST_FLAGS) -o bin/chaos.test ./scripts/e2e/cluster
	scripts/chaos.sh bin/chaos.test $(or $(JOBS),$$(($$(getconf _NPROCESSORS_ONLN) + 1))) $(or $(SHARD),1/1) \
		-test.timeout 60m -test.artifacts -test.outputdir $(CURDIR)/bin -long -seed $(SEED)

.PHONY: soak
soak: build setup-test ## Half an hour of load with a fault every minute: does anything grow, get lost or count twice? As root. DURATION=2h, SEED=N
	go test $(LONG_TESTS) -timeout 0 -v ./scripts/e2e/soak -duration $(DURATION) -seed $(SEED) -curves $(CURDIR)/bin/soak.csv

.PHONY: conformance
conformance: build setup-test $(TOOLS)/conformance ## The OCI conformance suite, at a registry and through the gateway
	go test $(LONG_TESTS) -timeout 10m -v -run Conformance ./scripts/e2e

# These take long to try many inputs, one after the other, on code that other tests also run. `make race` has them.
SWEEPS := TestPagesHideOtherOrganizations/sweep TestNoLinkIsLocalOnceTheAddressIsSet TestAFilterMeansTheSameAtEveryEntrance \
	TestChangesOfAPackageAtEveryEntrance FuzzExclusionsInSQLAgreeWithTheJudge TestDamagedLogCostsOnlyWhatTheSpoolRepeats \
	TestMergeKeepsTheFullerVersionOfAnExpiredDay

.PHONY: race-changed
race-changed: test-modules ## The quick tests of the packages that differ from BASE (main), or else of those in the last commit, under the race detector
	@changed=$$(scripts/changed.sh $(BASE)); \
	if [ -z "$$changed" ]; then echo "No package outside scripts has changed."; exit; fi; \
	go test -race $(QUICK_TESTS) -skip '$(subst $(space),|,$(strip $(SWEEPS)))' $$changed

.PHONY: mutants
mutants: setup-test $(TOOLS)/gremlins ## Small faults that no test catches, in the lines that differ from BASE (main). PACKAGE=routing/table/template takes a whole package
	LINKER_FLAGS=$(MOLD) scripts/mutants.sh $(TOOLS)/gremlins $(BASE) $(PACKAGE)

.PHONY: fuzz
fuzz: setup-build ## Every fuzz target for FUZZTIME each (60s)
	scripts/fuzz.sh $(FUZZTIME)

##@ Measure

# What a part needs besides the binary. Parts that aren't listed get everything.
BENCH_NEEDS           := setup-bench $(TOOLS)/caddy $(TOOLS)/goatcounter
BENCH_NEEDS_https     := setup-bench $(TOOLS)/caddy
BENCH_NEEDS_features  := setup-bench $(TOOLS)/caddy
BENCH_NEEDS_everyday  := setup-load
BENCH_NEEDS_size      := setup-load
BENCH_NEEDS_backup    := setup-load
BENCH_NEEDS_small     := setup-build
BENCH_NEEDS_logs      := setup-logs
BENCH_NEEDS_companies := setup-build

BENCH_PARTS := $(or $(subst $(comma), ,$(PART)),usual)

.PHONY: bench
bench: build $(foreach part,$(BENCH_PARTS),$(or $(BENCH_NEEDS_$(part)),$(BENCH_NEEDS))) ## Compare with a bare Go server, Caddy, nginx and others, and with BASELINE=BINARY. PART=https,everyday runs some parts; size, backup, small, logs, companies and features run only on request. ROUNDS, TURN, EVENTS, PAIRS, JOB and SCALES set the effort
	go run ./scripts/bench -tallygate bin/tallygate -caddy $(TOOLS)/caddy -goatcounter $(TOOLS)/goatcounter -only "$(PART)" -job "$(JOB)" -baseline "$(BASELINE)" \
		-rounds $(or $(ROUNDS),0) -duration $(or $(TURN),0) -events $(or $(EVENTS),0) -pairs $(or $(PAIRS),0) -scales "$(SCALES)"
	$(if $(and $(filter features,$(BENCH_PARTS)),$(filter counts%,$(subst $(comma), ,$(or $(JOB),counts)))),go test $(LONG_TESTS) ./node -run '^$$' -bench PublicCounts -benchtime 1x)

.PHONY: guard
guard: $(TOOLS)/benchstat ## What the hot paths allocate and events take on disk, compared with BASE (main); fails where it grew by more than 5%
	scripts/guard.sh $(BASE) $(TOOLS)/benchstat $(TEST_FLAGS)

.PHONY: profile
profile: build setup-bench ## Flame graphs and profiles of a node under load, into bin/profiles
	go run ./scripts/bench -tallygate bin/tallygate -duration 10s -profiles bin/profiles

##@ Release

# The long targets include the tests of both tiers and of `make check`, so these are no steps of their own.
VERIFY_STEPS := check-static other-clients $(LONG_TARGETS) package-test 'guard BASE=$(PREVIOUS)'

.PHONY: verify verify-steps
verify: export REQUIRE_PACKAGES := 1
verify: setup-build full-tools ## All that a release needs, with a line for each step; takes hours, as root. It continues where it stopped on the same commit
	@go run ./scripts/verify -logs bin/verify $(VERIFY_STEPS)

# The nightly workflow makes a job of each line.
verify-steps:
	@printf '%s\n' $(VERIFY_STEPS)

.PHONY: package
package: bin/linux-$(ARCH)/tallygate $(TOOLS)/nfpm ## A Debian package, into bin/
	rm -f bin/tallygate_*.deb
	scripts/package/deb.sh $(TOOLS)/nfpm $(ARCH) bin

.PHONY: image
image: bin/linux-$(ARCH)/tallygate ## A container image, named in scripts/package/chart/image.env, by docker, podman or buildah
	scripts/package/image.sh $(ARCH)

# Without glibc's look-ups, which a static binary can't load. The linker warns of DuckDB's, which only word its errors.
bin/linux-amd64/tallygate: CC_PREFIX := x86_64-linux-gnu-
bin/linux-arm64/tallygate: CC_PREFIX := aarch64-linux-gnu-
# GNU ld can't link DuckDB with a static glibc here: together they need too large a global
# offset table (-fpic in gcc(1)). mold needs hardly any.
bin/linux-arm64/tallygate: LINKER := -B/usr/libexec/mold
bin/linux-%/tallygate: $(SOURCES) | setup-build setup-%
	GOARCH=$* CGO_ENABLED=1 CC=$(CC_PREFIX)gcc CXX=$(CC_PREFIX)g++ go build -buildvcs=auto -tags netgo,osusergo -ldflags '$(GO_LDFLAGS) -extldflags "-static $(LINKER)"' -o $@ ./node/tallygate

.PHONY: release
release: setup-release bin/linux-amd64/tallygate bin/linux-arm64/tallygate clients $(TOOLS)/nfpm $(TOOLS)/cyclonedx-gomod ## Archives, packages, images and clients for amd64 and arm64, with an install script, a Homebrew formula, checksums, a bill of materials and, with SIGN=KEY, a GPG signature; into bin/release
	scripts/package/release.sh $(TOOLS) $(SIGN)

.PHONY: package-test
package-test: package setup-package $(TOOLS)/helm ## Use the Debian package in a clean Debian with systemd, check the Helm chart, and go install a local clone; as root
	scripts/package/try.sh bin/tallygate_*.deb
	$(TOOLS)/helm lint --quiet scripts/package/chart
	$(TOOLS)/helm template gate scripts/package/chart --set replicas=3,clusterKeySecret=key,serviceMonitor=true,settings.gateway-tls-listen=:8443 | go run -C scripts/package/validate .
	scripts/package/try-install.sh
