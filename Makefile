# Everything a developer or CI does with this repository. `make help` lists it.

SHELL       := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help

# One set of flags for builds and tests, so that they share what is compiled.
export GOFLAGS := $(GOFLAGS) -trimpath
# Property tests draw the same values each time; RAPID_SEED=0 draws others.
export RAPID_SEED ?= 1

# Tools are built into the checkout from pinned versions, each in a module of its
# own, so that they never move the versions the product is built with.
TOOLS         := $(CURDIR)/.tools
GOLANGCI_LINT := v2.15.0
ACTIONLINT    := v1.7.12
GOTESTSUM     := v1.13.0
GOVULNCHECK   := v1.9.0
GREMLINS      := v0.6.0
BENCHSTAT     := v0.0.0-20260908200009-22c9c6c9d4da
CRANE         := v0.22.1
PEBBLE        := v2.10.1
REGCTL        := v0.11.7
ORAS          := v1.3.6
CONTAINERD    := v2.4.2
MOBY          := v2.0.0-beta.24
HELM          := v3.22.0
CADDY         := v2.11.9
CYCLONEDX     := v1.10.0
NFPM          := v2.48.0
VERSITYGW     := v1.8.0
MAILPIT       := v1.33.1
UV            := 0.12.21
GITEA         := 1.25.5
TRINO         := 434
DELTALAKE     := 1.5.0
CONFORMANCE   := v0.0.0-20260831232431-97274622c111

# The binary takes its version from the commit that it is built from, or from VERSION, for
# sources without git.
GO_LDFLAGS := -s -w $(if $(VERSION),-X github.com/tallygate/tallygate/node/version.Version=$(VERSION))

# Styles, scripts and logos are committed as built; UI_SUMS has the hashes of their sources.
UI_SOURCES := $(shell find ui/page/assets/src -type f 2>/dev/null | sort) $(wildcard ui/*/*.css) ui/build.mjs ui/world.mjs ui/badge/logos.mjs ui/package.json ui/package-lock.json
UI_SUMS    := ui/page/assets/sources.sha256
NODE_MODULES := ui/node_modules/.package-lock.json
# Go decides whether a binary is up to date, because it also knows the tags, the flags and its own version.
SOURCES := FORCE $(UI_SUMS)

# A demonstration keeps its data apart from a node's, unless DATA says where.
DEMO_DATA := $(DATA)
# A node would take PORT for the port of a hosting platform, and warn while the demonstration is prepared on another one.
unexport PORT

FUZZTIME ?= 60s
DATA     ?= data
SEED     ?= 0
SEEDS    ?= 20
STEPS    ?= 40
DURATION ?= 30m
BASE     ?= main
RELEASES := $(shell awk '/^[0-9a-f]/ { print $$1 }' scripts/releases.txt)
ARCH     := $(shell go env GOARCH 2>/dev/null)

.PHONY: help
help: ## List these targets
	@awk -F':.*## ' '/^[a-z0-9-]+:.*## /{printf "  \033[1m%-11s\033[0m %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: run
run: build bin/demo ## Build and start a node with a year of made-up downloads, in .demo. PORT=8080, ADDRESS=127.0.0.1; DATA=DIR gets no made-up events
	@exec bin/demo $(if $(DEMO_DATA),--data-dir '$(DEMO_DATA)') $(if $(PORT),--port $(PORT)) $(if $(ADDRESS),--address $(ADDRESS))

.PHONY: demo
demo: run ## The same as run

.PHONY: build
build: bin/tallygate ## Build bin/tallygate. VERSION=v1.2.0 for sources without git

bin/tallygate: $(SOURCES) | setup-build
	CGO_ENABLED=1 go build -buildvcs=auto -ldflags '$(GO_LDFLAGS)' -o $@ ./node/tallygate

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

$(NODE_MODULES): ui/package.json ui/package-lock.json | setup-ui
	cd ui && npm ci --no-audit --no-fund --loglevel=error
	@touch $@

# Builds them again only where a source has changed. Without a change, nobody needs Node.js.
.PHONY: FORCE
$(UI_SUMS): FORCE
	@sha256sum --check --status $@ || $(MAKE) ui

.PHONY: ui
ui: $(NODE_MODULES) ## Build the styles, scripts and logos of the admin pages, to be committed
	cd ui && node build.mjs
	sha256sum $(UI_SOURCES) >$(UI_SUMS)

SETUPS := $(addprefix setup-,build amd64 arm64 ui test clients load bench logs pictures package release)
.PHONY: $(SETUPS)
$(SETUPS): setup-%:
	@scripts/setup/packages.sh $*

# End-to-end tests use the binary that was built, instead of linking one for each package.
test e2e e2e-full chaos soak life conformance: export TALLYGATE_E2E_BINARY := $(CURDIR)/bin/tallygate

# GNU ld takes twice as long as mold for a test binary with DuckDB, and -w omits the tables for
# debuggers. `make check` vets. The slowest packages begin first, and more of them at once than
# there are processors, because end-to-end tests mostly wait. The time limit is for a very busy
# machine. Long tests, and those with helm or Caddy, which take minutes to build, are listed as skipped; e2e-full runs them.
.PHONY: test
test: setup-test build $(NODE_MODULES) $(TOOLS)/gotestsum $(TOOLS)/crane $(TOOLS)/pebble $(TOOLS)/uv ## Unit and end-to-end tests, with the real binary and real clients
	@echo "The tests take 15 to 30 minutes on two cores."
	TALLYGATE_E2E_BUILD=$$(sha256sum < bin/tallygate) $(TOOLS)/gotestsum --format pkgname-and-test-fails --format-hide-empty-pkg -- -short -vet=off -ldflags='-w -extldflags=-fuse-ld=mold' -timeout 60m -p $$(($$(getconf _NPROCESSORS_ONLN) + 2)) ./ui/pagetest ./scripts/e2e/... ./...

.PHONY: e2e
e2e: export TALLYGATE_E2E_CLIENT := $(CURDIR)/$(CLIENT)
e2e: setup-test build $(CLIENT) $(NODE_MODULES) $(TOOLS)/crane $(TOOLS)/pebble $(TOOLS)/uv ## Only the end-to-end tests, also the long ones; the client sends their commands
	go test -count=1 -timeout 60m -v ./scripts/e2e/...

.PHONY: screenshots
screenshots: build setup-pictures ## The pictures that the docs use, of a real node with made-up events. ALL=1 takes every page, into bin/screenshots
	go run ./scripts/screenshots $(if $(ALL),-all)

# The binary of a released commit. Tests can't download its modules, because their network is closed.
RELEASED := $(RELEASES:%=bin/released/%/tallygate)
bin/released/%/tallygate: | setup-build
	rm -rf $(@D)/source && mkdir -p $(@D)/source
	git archive $* | tar -x -C $(@D)/source
	go build -C $(@D)/source -buildvcs=false -o ../new ./node/tallygate
	mv $(@D)/new $@ && rm -r $(@D)/source

ENGINES := $(TOOLS)/versitygw $(TOOLS)/trino-server $(TOOLS)/deltalake-python bin/released/9c62e965/tallygate

.PHONY: e2e-full
e2e-full: setup-clients $(TOOLS)/helm $(TOOLS)/caddy $(TOOLS)/gitea $(ENGINES) e2e conformance $(TOOLS)/regctl $(TOOLS)/oras $(TOOLS)/containerd-2/ctr $(TOOLS)/moby-2/dockerd $(TOOLS)/imagecopy $(TOOLS)/mailpit ## All tests: the long ones, and those with every container client, helm, Caddy, Gitea, an S3 server, Trino and mail servers; as root. MATRIX=FILE writes what was run
	go test -count=1 -timeout 60m $(VERBOSE) $$(go list ./... | grep -v /scripts/e2e)
	go test -count=1 -timeout 20m -v -run 'TestOperators|TestEachType|TestMailServers' ./scripts/e2e -long
	go test -count=1 -timeout 20m -v ./scripts/e2e/load -full
	VERSITYGW=$(TOOLS)/versitygw go test -count=1 -v ./analytics/transfer/bucket
	go test -count=1 -timeout 20m -v ./scripts/e2e/clients -full $(if $(MATRIX),-write $(abspath $(MATRIX)))

.PHONY: chaos
chaos: build setup-test $(RELEASED) ## The long cluster tests: kills, power and network cuts, damaged files, garbage, upgrades, pairs of operations; as root. SEED=N repeats a run
	go test -count=1 -timeout 60m -v ./scripts/e2e/cluster -long -seed $(SEED) -artifacts -outputdir $(CURDIR)/bin

.PHONY: soak
soak: build setup-test ## Half an hour of load with a fault every minute: does anything grow, get lost or count twice? As root. DURATION=2h, SEED=N
	go test -count=1 -timeout 0 -v ./scripts/e2e/soak -duration $(DURATION) -seed $(SEED) -curves $(CURDIR)/bin/soak.csv

# Nodes often wait for their timers, so more sequences run at once than there are processors.
.PHONY: life
life: build ## Random sequences of imports, corrections, transfers, restores and more: do the figures stay true? SEEDS=20 of STEPS=40; SEED=N or PLAY=STEP,... repeats one; KINDS=NAME,... selects steps
	go test -count=1 -timeout 0 -v -parallel $$(($$(getconf _NPROCESSORS_ONLN) * 2)) ./scripts/e2e/life -seeds $(SEEDS) -steps $(STEPS) -seed $(SEED) -play '$(PLAY)' -kinds '$(KINDS)' $(if $(PATIENCE),-patience $(PATIENCE)) -artifacts -outputdir $(CURDIR)/bin

.PHONY: conformance
conformance: build setup-test $(TOOLS)/conformance ## The OCI conformance suite, at a registry and through the gateway
	go test -count=1 -timeout 10m -v -run Conformance ./scripts/e2e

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

.PHONY: geo
geo: build ## Download the free databases of countries and networks for the node in DATA
	bin/tallygate geo update --data-dir '$(DATA)'

.PHONY: race
race: $(NODE_MODULES) setup-test ## Unit tests under the race detector
	go test -race -timeout 60m $(VERBOSE) $$(go list ./... | grep -v /scripts/)

# Packages that start goroutines, with `go` or with a method Go. `make race` also has those whose actors others start.
CONCURRENT = $(sort $(dir $(shell grep -lE '^\s+go [a-zA-Z]|\.Go\b' $(filter-out %_test.go scripts/%,$(shell git ls-files -co --exclude-standard '*.go')))))

.PHONY: race-quick
race-quick: $(NODE_MODULES) setup-test ## The quick tests of the packages with goroutines of their own, under the race detector
	go test -race -short -vet=off -ldflags='-w -extldflags=-fuse-ld=mold' -timeout 60m $(addprefix ./,$(CONCURRENT))

.PHONY: mutants
mutants: setup-test $(TOOLS)/gremlins ## Small faults that no test catches, in the lines that differ from BASE (main). PACKAGE=routing/table/template takes a whole package
	scripts/mutants.sh $(TOOLS)/gremlins $(BASE) $(PACKAGE)

.PHONY: fuzz
fuzz: setup-build ## Every fuzz target for FUZZTIME each (60s)
	scripts/fuzz.sh $(FUZZTIME)

# What a part needs besides the binary. Parts that aren't listed get everything.
BENCH_NEEDS                  := setup-bench $(TOOLS)/caddy $(TOOLS)/goatcounter
BENCH_NEEDS_https            := setup-bench $(TOOLS)/caddy
BENCH_NEEDS_peers            := setup-bench $(TOOLS)/caddy
BENCH_NEEDS_everyday         := setup-load
BENCH_NEEDS_size             := setup-load
BENCH_NEEDS_backup           := setup-load
BENCH_NEEDS_logs             := setup-logs
BENCH_NEEDS_logs-goatcounter := $(TOOLS)/goatcounter
BENCH_NEEDS_logs-full        := setup-build
BENCH_NEEDS_corrections      := setup-build
BENCH_NEEDS_restore          := setup-build
BENCH_NEEDS_telemetry        := setup-build
BENCH_NEEDS_companies        := setup-build
BENCH_NEEDS_growth           := setup-build

comma := ,
BENCH_PARTS := $(or $(subst $(comma), ,$(PART)),usual)

.PHONY: bench
bench: build $(foreach part,$(BENCH_PARTS),$(or $(BENCH_NEEDS_$(part)),$(BENCH_NEEDS))) ## Compare with a bare Go server, Caddy, nginx and others, and with BASELINE=BINARY. PART=https,everyday runs some parts; size, growth, backup, logs, logs-full, logs-goatcounter, corrections, restore, telemetry and companies run only on request. ROUNDS, TURN, EVENTS and PAIRS set the effort
	go run ./scripts/bench -tallygate bin/tallygate -caddy $(TOOLS)/caddy -goatcounter $(TOOLS)/goatcounter -only "$(PART)" -job "$(JOB)" -baseline "$(BASELINE)" \
		-rounds $(or $(ROUNDS),0) -duration $(or $(TURN),0) -events $(or $(EVENTS),0) -pairs $(or $(PAIRS),0)

.PHONY: guard
guard: $(TOOLS)/benchstat ## What the hot paths allocate and events take on disk, compared with BASE (main); fails where it grew by more than 5%
	scripts/guard.sh $(BASE) $(TOOLS)/benchstat

.PHONY: profile
profile: build setup-bench ## Flame graphs and profiles of a node under load, into bin/profiles
	go run ./scripts/bench -tallygate bin/tallygate -duration 10s -profiles bin/profiles

.PHONY: bench-cluster
bench-cluster: build setup-bench ## Writes of a cluster of three against etcd's, paired in one run
	go build -C scripts/bench/etcdload -o $(CURDIR)/bin/etcdload .
	go run ./scripts/bench/cluster -tallygate bin/tallygate -etcdload bin/etcdload

.PHONY: verify
verify: setup-build ## All that a release needs, with a line for each step; takes hours, as root. It continues where it stopped on the same commit
	@go run ./scripts/verify -logs bin/verify check test race life chaos e2e-full package-test 'guard BASE=$(lastword $(RELEASES))'

.PHONY: check
check: format-check vet lint workflows check-clients generated check-reference vulnerabilities ## Format, vet, lint, workflows, clients, generated files, known vulnerabilities

# One client for each system: our code doesn't differ by architecture, and each further one compiles all dependencies again.
.PHONY: check-clients
check-clients: $(CLIENT) bin/client/darwin-arm64/tallygate bin/client/windows-amd64/tallygate.exe

# Tests write the generated pages. They take seconds, once the packages are compiled.
REFERENCE := go test -count=1 -vet=off -ldflags=-w ./node ./node/cli -run '^TestReference'
.PHONY: reference check-reference
reference: | setup-build ## Write the pages of docs/reference that are generated from the code
	$(REFERENCE) -update
check-reference: | setup-build
	$(REFERENCE)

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

# A tool depends on an empty file NAME@VERSION, which replaces that of its other versions.
PINNED := $(TOOLS)/pinned
$(PINNED)/%:
	@mkdir -p $(@D) && rm -f $(@D)/$(firstword $(subst @, ,$*))@* && touch $@

# These read Go's own sources, so they must be built by the same version.
$(TOOLS)/golangci-lint $(TOOLS)/govulncheck: $(PINNED)/go@$(firstword $(shell go env GOVERSION 2>/dev/null))

$(TOOLS)/actionlint: $(PINNED)/actionlint@$(ACTIONLINT) | setup-build
	GOBIN=$(TOOLS) go install github.com/rhysd/actionlint/cmd/actionlint@$(ACTIONLINT)
$(TOOLS)/golangci-lint: $(PINNED)/golangci-lint@$(GOLANGCI_LINT) | setup-build
	GOBIN=$(TOOLS) go install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_LINT)
$(TOOLS)/gotestsum: $(PINNED)/gotestsum@$(GOTESTSUM) | setup-build
	GOBIN=$(TOOLS) go install gotest.tools/gotestsum@$(GOTESTSUM)
$(TOOLS)/gremlins: $(PINNED)/gremlins@$(GREMLINS) | setup-build
	GOBIN=$(TOOLS) go install github.com/go-gremlins/gremlins/cmd/gremlins@$(GREMLINS)
$(TOOLS)/conformance: $(PINNED)/conformance@$(CONFORMANCE) | setup-build
	GOBIN=$(TOOLS) go install github.com/opencontainers/distribution-spec/conformance@$(CONFORMANCE)
$(TOOLS)/pebble: $(PINNED)/pebble@$(PEBBLE) | setup-build
	GOBIN=$(TOOLS) go install github.com/letsencrypt/pebble/v2/cmd/pebble@$(PEBBLE)
$(TOOLS)/caddy: $(PINNED)/caddy@$(CADDY) | setup-build
	GOBIN=$(TOOLS) go install github.com/caddyserver/caddy/v2/cmd/caddy@$(CADDY)
$(TOOLS)/crane: $(PINNED)/crane@$(CRANE) | setup-build
	GOBIN=$(TOOLS) go install github.com/google/go-containerregistry/cmd/crane@$(CRANE)
# Debian has no uv. If neither PyPI nor conda-forge can be reached, its tests are skipped.
$(TOOLS)/uv: $(PINNED)/uv@$(UV) | setup-test
	python3 -m pip install --quiet --retries 0 --only-binary :all: --upgrade --target $(TOOLS)/uv-$(UV) uv==$(UV) || \
	  micromamba create --quiet --yes --prefix $(TOOLS)/uv-$(UV) --channel conda-forge uv=$(UV) || true
	if [ -x $(TOOLS)/uv-$(UV)/bin/uv ]; then ln -sf uv-$(UV)/bin/uv $@ && touch $@; else echo "cannot install uv; its tests are skipped" >&2; fi
# Debian has no Gitea, and `go install` can't build its pages. Without conda-forge, its test is skipped.
$(TOOLS)/gitea: $(PINNED)/gitea@$(GITEA) | setup-build
	micromamba create --quiet --yes --prefix $(TOOLS)/gitea-$(GITEA) --override-channels --channel conda-forge gitea=$(GITEA) || true
	if [ -x $(TOOLS)/gitea-$(GITEA)/bin/gitea ]; then ln -sf gitea-$(GITEA)/bin/gitea $@ && touch $@; else echo "cannot install Gitea with micromamba; its test is skipped. Install micromamba, or put gitea into PATH" >&2; fi
# Trino and delta-rs read the archive. Without conda-forge, their test is skipped.
$(TOOLS)/trino-server: $(PINNED)/trino-server@$(TRINO) | setup-build
	micromamba create --quiet --yes --prefix $(TOOLS)/trino-$(TRINO) --override-channels --channel conda-forge trino-server=$(TRINO) || true
	if [ -x $(TOOLS)/trino-$(TRINO)/bin/trino-server ]; then ln -sf trino-$(TRINO)/bin/trino-server $@ && touch $@; else echo "cannot install Trino with micromamba; its test is skipped" >&2; fi
$(TOOLS)/deltalake-python: $(PINNED)/deltalake-python@$(DELTALAKE) | setup-build
	micromamba create --quiet --yes --prefix $(TOOLS)/deltalake-$(DELTALAKE) --override-channels --channel conda-forge deltalake=$(DELTALAKE) pyarrow || true
	if [ -x $(TOOLS)/deltalake-$(DELTALAKE)/bin/python ]; then ln -sf deltalake-$(DELTALAKE)/bin/python $@ && touch $@; else echo "cannot install delta-rs with micromamba; its test is skipped" >&2; fi
$(TOOLS)/regctl: $(PINNED)/regctl@$(REGCTL) | setup-build
	GOBIN=$(TOOLS) go install github.com/regclient/regclient/cmd/regctl@$(REGCTL)
$(TOOLS)/oras: $(PINNED)/oras@$(ORAS) | setup-build
	GOBIN=$(TOOLS) go install oras.land/oras/cmd/oras@$(ORAS)
$(TOOLS)/containerd-2/ctr: $(PINNED)/ctr@$(CONTAINERD) | setup-build
	GOBIN=$(TOOLS)/containerd-2 go install github.com/containerd/containerd/v2/cmd/containerd@$(CONTAINERD) github.com/containerd/containerd/v2/cmd/ctr@$(CONTAINERD)
$(TOOLS)/moby-2/dockerd: $(PINNED)/dockerd@$(MOBY) | setup-build
	GOBIN=$(TOOLS)/moby-2 go install -ldflags "-X github.com/moby/moby/v2/dockerversion.Version=$(MOBY:v%=%)" github.com/moby/moby/v2/cmd/dockerd@$(MOBY)
$(TOOLS)/helm: $(PINNED)/helm@$(HELM) | setup-build
	GOBIN=$(TOOLS) go install -ldflags "-X helm.sh/helm/v3/internal/version.version=$(HELM)" helm.sh/helm/v3/cmd/helm@$(HELM)
$(TOOLS)/imagecopy: $(wildcard scripts/e2e/clients/imagecopy/*) | setup-build
	cd scripts/e2e/clients/imagecopy && CGO_ENABLED=0 go build -tags "containers_image_openpgp exclude_graphdriver_btrfs" -o $@ .
$(TOOLS)/goatcounter: scripts/bench/goatcounter/go.mod | setup-build
	go build -C scripts/bench/goatcounter -o $@ zgo.at/goatcounter/v2/cmd/goatcounter
$(TOOLS)/cyclonedx-gomod: $(PINNED)/cyclonedx-gomod@$(CYCLONEDX) | setup-build
	GOBIN=$(TOOLS) go install github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@$(CYCLONEDX)
$(TOOLS)/nfpm: $(PINNED)/nfpm@$(NFPM) | setup-build
	GOBIN=$(TOOLS) go install github.com/goreleaser/nfpm/v2/cmd/nfpm@$(NFPM)
$(TOOLS)/benchstat: $(PINNED)/benchstat@$(BENCHSTAT) | setup-build
	GOBIN=$(TOOLS) go install golang.org/x/perf/cmd/benchstat@$(BENCHSTAT)
$(TOOLS)/versitygw: $(PINNED)/versitygw@$(VERSITYGW) | setup-build
	GOBIN=$(TOOLS) go install github.com/versity/versitygw/cmd/versitygw@$(VERSITYGW)
$(TOOLS)/mailpit: $(PINNED)/mailpit@$(MAILPIT) | setup-build
	GOBIN=$(TOOLS) go install github.com/axllent/mailpit@$(MAILPIT)
$(TOOLS)/govulncheck: $(PINNED)/govulncheck@$(GOVULNCHECK) | setup-build
	GOBIN=$(TOOLS) go install golang.org/x/vuln/cmd/govulncheck@$(GOVULNCHECK)

.PHONY: clean
clean: ## Remove what was built (not DATA)
	rm -rf bin .tools ui/node_modules
