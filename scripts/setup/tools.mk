# The Makefile includes this file. Tools are built into the checkout from pinned versions, each in a module of its own,
# so that they never move the versions the product is built with.

# The name of a target can't have a space. In such a folder, make can still build and run, but refuses to install tools.
HAS_SPACE := $(word 2,$(CURDIR))
TOOLS     := $(if $(HAS_SPACE),,$(CURDIR)/).tools

GOLANGCI_LINT := v2.16.0
ACTIONLINT    := v1.7.12
GOVULNCHECK   := v1.11.0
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
POWERSHELL    := 7.6.6
CONFORMANCE   := v0.0.0-20260831232431-97274622c111

# Tests run PowerShell as users do, by its name.
export PATH := $(PATH):$(TOOLS)/powershell

# A tool depends on an empty file NAME@VERSION, which replaces that of its other versions.
PINNED := $(TOOLS)/pinned
$(PINNED)/%:
	$(if $(HAS_SPACE),$(error tools can't be installed in a path with a space; move the checkout to a folder without one))
	@mkdir -p $(@D) && rm -f $(@D)/$(firstword $(subst @, ,$*))@* && touch $@

# These read Go's own sources, so they must be built by the same version.
$(TOOLS)/golangci-lint $(TOOLS)/govulncheck: $(PINNED)/go@$(firstword $(shell go env GOVERSION 2>/dev/null))

$(TOOLS)/actionlint: $(PINNED)/actionlint@$(ACTIONLINT) | setup-build
	GOBIN=$(TOOLS) go install github.com/rhysd/actionlint/cmd/actionlint@$(ACTIONLINT)
$(TOOLS)/golangci-lint: $(PINNED)/golangci-lint@$(GOLANGCI_LINT) | setup-build
	GOBIN=$(TOOLS) go install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_LINT)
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
# Debian has none of the next tools, and `go install` can't build them. If they can't be installed, their tests are skipped.
$(TOOLS)/uv: $(PINNED)/uv@$(UV) | setup-test
	@if python3 -m pip install --quiet --retries 0 --only-binary :all: --upgrade --target $(TOOLS)/uv-$(UV) uv==$(UV) 2>/dev/null; \
	then ln -sf uv-$(UV)/bin/uv $@ && touch $@; \
	else scripts/setup/conda.sh $@ uv uv=$(UV); fi
$(TOOLS)/gitea: $(PINNED)/gitea@$(GITEA)
	scripts/setup/conda.sh $@ gitea gitea=$(GITEA)
# The pwsh in bin is a script that doesn't work through a link.
$(TOOLS)/powershell/pwsh: $(PINNED)/pwsh@$(POWERSHELL)
	scripts/setup/conda.sh $@ ../powershell/pwsh powershell=$(POWERSHELL)
$(TOOLS)/trino-server: $(PINNED)/trino-server@$(TRINO)
	scripts/setup/conda.sh $@ trino-server trino-server=$(TRINO)
$(TOOLS)/deltalake-python: $(PINNED)/deltalake-python@$(DELTALAKE)
	scripts/setup/conda.sh $@ python deltalake=$(DELTALAKE) pyarrow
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
