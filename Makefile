# Needs Go 1.27 and make; the targets fetch everything else. "make help" prints this comment.
#
# Build and run
#   make                  build bin/barnabas
#   make run              build and start a broker on its embedded ZooKeeper; ARGS='...' adds arguments,
#                         UI= omits the web UI, and REGISTRY_PORT= the schema registry
#   make run-cluster      build and start three nodes that replicate topics and metadata
#   make install          install under PREFIX (/usr/local), staged in DESTDIR if set
#   make uninstall        remove that again
#   make dist             tarballs, packages and images in dist/; PLATFORMS=linux/amd64 limits them
#   make image-testcontainers   the image for Testcontainers, in dist/; needs apt-get
#
# Check
#   make check            format, vet, staticcheck, go fix, lint, and types on every platform; needs npm for the web UI
#   make check-format     only gofmt
#   make lint             only the lint test and the web UI's checks
#   make cross            compile for each of PLATFORMS
#   make vuln             known vulnerabilities in Go and the dependencies; needs the internet
#
# Test. PKG=./internal/replica, RUN=TestName and COUNT=10 select and repeat the tests of the first three.
#   make test             unit tests, the simulation, recorded comparisons with Kafka, and a scenario for
#                         each feature; needs only Go
#   make test-interop     the race detector on the core packages, and the tests with Kafka, ZooKeeper, other clients
#                         and the previous release; installs those, and system packages with sudo (see CONTRIBUTING.md)
#   make test-release     the same in every variant, and all else that CI leaves out; test/README.md lists its parts
#   make test-quick       a part of "make test", in less time
#   make test-containers  the Compose files and Testcontainers on Docker, and the chart on Kubernetes
#   make cover            each package's statement coverage by its unit tests, and bin/cover.html; PKG= selects packages
#   make fuzz             each fuzz target for a minute; FUZZ=10s changes that
#   make soak             long random runs, fuzzing, mutations and emulation; takes many hours
#
# Measure. bench/README.md describes these and the other bench-NAME targets.
#   make bench            compare with Kafka and other brokers, and rewrite docs/reference/performance.md
#   make bench-sustained  compare the cluster of "barnabas init" with Kafka in pairs, and rewrite its section and the README's table
#   make bench-busy       moves, compaction, a backup, tiering and a link beside a steady producer
#   make bench-scale      many partitions beside Kafka, and a rolling restart of 30 brokers
.PHONY: build help run run-cluster install uninstall dist image-testcontainers check check-format lint cross test test-interop test-containers test-quick cover vuln
SHELL := /bin/bash -o pipefail
# With equal flags, all targets and all checkouts share the build cache. Every link drops the
# debug information, so the compiler need not write it.
export CGO_ENABLED := 0
export GOFLAGS := $(shell go env GOFLAGS 2>/dev/null) -trimpath -gcflags=all=-dwarf=false
# A larger heap saves the compiler, the linker and the analyzers CPU time. Brokers and tests must not inherit it.
TOOLCHAIN_GOGC := 400

VERSION ?= $(shell sed -n 's/^var version, commit = "\([^"]*\)".*/\1/p' cmd/barnabas/main.go)
COMMIT ?= $(shell git describe --always --dirty --exclude '*' 2>/dev/null)
SOURCE_DATE_EPOCH ?= $(shell git log -1 --format=%ct 2>/dev/null || echo 1)
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
PREFIX ?= /usr/local
DIST ?= dist

build:
	GOGC=$(TOOLCHAIN_GOGC) go build -ldflags '-w -X main.version=$(VERSION) -X main.commit=$(COMMIT)' -o bin/barnabas ./cmd/barnabas

help:
	@sed -n '/^[^#]/q; s/^# \{0,1\}//p' Makefile

UI = --override ui.listen=127.0.0.1:0 --override ui.allow.writes=true
REGISTRY_PORT ?= 8081
REGISTRY = $(if $(REGISTRY_PORT),--override schema.registry.listen=127.0.0.1:$(REGISTRY_PORT) --override schema.registry.listen.fallback=true)
run: build
	@ui='$(UI)'; if [ -n "$$ui" ] && ! ./bin/barnabas check-config $$ui $(ARGS) >/dev/null 2>&1; then \
		ui=; echo "starting without the web UI: check-config rejects it with these arguments (see docs/operate/daily/ui.md)"; fi; \
		registry='$(REGISTRY)'; if [ -n "$$registry" ] && ! ./bin/barnabas check-config $$registry $(ARGS) >/dev/null 2>&1; then \
		registry=; echo "starting without the schema registry: check-config rejects it with these arguments"; fi; \
		exec ./bin/barnabas start $$ui $$registry --override schema.validation.enable=true $(ARGS)

run-cluster: build
	@UI='$(UI)' REGISTRY_PORT='$(REGISTRY_PORT)' exec packaging/run-cluster ./bin/barnabas $(ARGS)

ROOT = $(DESTDIR)$(patsubst ~/%,$(HOME)/%,$(PREFIX))
COMPLETIONS := bash:bash-completion/completions/barnabas zsh:zsh/site-functions/_barnabas fish:fish/vendor_completions.d/barnabas.fish

# sudo often has no go on its PATH: "make && sudo make install" then installs what is built.
install: $(if $(shell command -v go),build,bin/barnabas)
	umask 022 && mkdir -p "$(ROOT)/bin" "$(ROOT)/lib/barnabas/bin"
	install -m 755 bin/barnabas "$(ROOT)/bin/barnabas"
	@names=$$(mktemp -d) && bin/barnabas install-links "$$names" >/dev/null && for name in $$(ls "$$names"); do for link in $$name $$name.sh; do \
		ln -sf ../../../bin/barnabas "$(ROOT)/lib/barnabas/bin/$$link" || exit 1; done; done && rm -r "$$names"
	@umask 022 && for c in $(COMPLETIONS); do file="$(ROOT)/share/$${c#*:}"; mkdir -p "$${file%/*}" && bin/barnabas completion $${c%:*} >"$$file" || exit 1; done
	@echo "Kafka's script names are in $(ROOT)/lib/barnabas/bin"

uninstall:
	rm -rf "$(ROOT)/bin/barnabas" "$(ROOT)/lib/barnabas/bin"
	for c in $(COMPLETIONS); do rm -f "$(ROOT)/share/$${c#*:}"; done

dist:
	go -C packaging/build run . -out '$(abspath $(DIST))' -version '$(VERSION)' -commit '$(COMMIT)' -epoch $(SOURCE_DATE_EPOCH) -platforms '$(PLATFORMS)'

image-testcontainers: build
	packaging/testcontainers/build bin/barnabas '$(VERSION)' '$(DIST)/barnabas-testcontainers-$(VERSION).image.tar'

TAGS_ALL := interop,release,record,soak,bench,containers
check lint cross dist: export GOGC := $(TOOLCHAIN_GOGC)
check: check-format lint
	go test -count=1 -vet=off -timeout 1h ./test/packaging/platforms
	go vet -tags $(TAGS_ALL) ./...
	go tool staticcheck -tags $(TAGS_ALL) ./...
	go fix -diff -tags $(TAGS_ALL) ./...
	staticcheck=$$(go tool -n staticcheck) && cd packaging/build && go vet . && "$$staticcheck" . && go fix -diff .
	staticcheck=$$(go tool -n staticcheck) && cd bench/headline && export GOOS=linux && go vet . && "$$staticcheck" . && go fix -diff .
	bash -n bench/setup
	sh -n bench/isolate
	for script in test/packaging/containers/{setup*,cluster,boot,bin/*} packaging/testcontainers/*; do bash -n $$script || exit 1; done
	bash -n packaging/run-cluster
	bash -n test/packaging/emulate-arm64

check-format:
	@unformatted=$$(gofmt -l barnabastest bench client cmd examples internal packaging test) || exit 1; \
		[ -z "$$unformatted" ] || { echo "gofmt these: $$unformatted"; exit 1; }

lint:
	go test -count=1 -vet=off ./internal/lint/...
	$(MAKE) -C test/operations/ui/browser check

# The output is discarded, and compiling without optimization takes half the time.
cross:
	go build ./...
	for p in $(filter-out $(shell go env GOOS)/$(shell go env GOARCH),$(PLATFORMS)); do echo "build $$p"; \
		GOOS=$${p%/*} GOARCH=$${p#*/} go build -gcflags='all=-N -l -dwarf=false' ./... || exit 1; done

# "make check" runs vet.
TEST := go test -json -count=1 -vet=off -timeout 40m
TALLY := go run ./test/support/run count

test-quick:
	$(if $(PKG)$(value RUN),$(error PKG and RUN apply to "make test", not to "make test-quick"))
	$(TEST) -short -p 4 ./internal/... ./cmd/... ./client/... ./barnabastest/... ./examples/... ./test/simulation | CI= $(TALLY)

# The build tag "interop" marks the test files that need more than Go. JOBS is how many of them run at once.
PKG :=
RUN :=
COUNT := 1
JOBS :=
# The tests get a copy of the binary, so that a build during the run does not change it.
RUN_TIER = binary=$$(mktemp -d) && trap 'rm -r "$$binary"' EXIT && cp bin/barnabas "$$binary" && BARNABAS_BINARY="$$binary/barnabas" \
	go run ./test/support/run -run '$(value RUN)' -count $(COUNT) $(JOBS:%=-p %)
test test-interop: build
	$(if $(filter test-interop,$@),./test/setup)
	@$(RUN_TIER) $@ $(PKG)

cover:
	mkdir -p bin
	go test -vet=off -timeout 40m -coverprofile bin/cover.out $(or $(PKG),./internal/... ./cmd/... ./client/... ./barnabastest/...)
	go tool cover -html bin/cover.out -o bin/cover.html
	@go tool cover -func bin/cover.out | tail -n 1

vuln:
	go run golang.org/x/vuln/cmd/govulncheck@v1.10.0 $(ARGS) ./cmd/... ./client/... ./barnabastest/...

IMAGE :=
test-containers: ARCH = $(shell go env GOARCH)
test-containers: build
	$(if $(IMAGE),,$(MAKE) dist PLATFORMS=linux/$(ARCH) DIST=bin/dist)
	test/packaging/containers/setup-testcontainers bin/testcontainers
	packaging/testcontainers/build bin/barnabas '$(VERSION)' bin/testcontainers/image.tar
	go test -c -vet=off -tags containers -o bin/containers.test ./test/packaging/containers
	bin/containers.test -test.run '^TestPreviousReleaseIsBuilt$$'
	test/packaging/containers/cluster run '$(or $(IMAGE),bin/dist/barnabas-$(VERSION)-linux-$(ARCH).image.tar)' \
		env BARNABAS_CACHE="$${BARNABAS_CACHE:-$$HOME/.cache/barnabas}" \
		bin/containers.test -test.v -test.timeout 2h -test.run '$(value RUN)' -test.count $(COUNT)

include bench/bench.mk test/release.mk test/soak.mk
