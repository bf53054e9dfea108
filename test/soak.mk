# The soak and fuzz targets. The Makefile includes this file, so paths begin at the repository's root.
.PHONY: soak fuzz

# The race detector needs cgo; the programs that tests build do not.
RACE := CGO_ENABLED=1 $(TEST) -race -exec 'env CGO_ENABLED=0 GORACE=atexit_sleep_ms=0'

# Each part of "make soak" is a target of its own, so that a failure repeats only that part.
SOAK_FAULTS := $(addprefix soak-faults-,files rollback links stops default all)
SOAK_PROCESSES := $(addprefix soak-test-,$(filter-out simulation,$(patsubst test/%/,%,$(dir $(wildcard test/*/.)))))
SOAK_PARTS := soak-arm64 soak-seeds soak-client soak-simulation soak-mutations soak-bank soak-backup soak-standby soak-slow-disks soak-age \
	$(SOAK_FAULTS) soak-unit $(SOAK_PROCESSES)
.PHONY: $(SOAK_PARTS)
soak: cross fuzz $(SOAK_PARTS)

soak-arm64:
	test/packaging/emulate-arm64 bin/arm64
	BARNABAS_BINARY='$(CURDIR)/bin/arm64/barnabas' $(TEST) -p 1 -run '$(value RUN)' ./test/protocol/administration ./test/scenarios | $(TALLY)

soak-seeds:
	BARNABAS_SEED=random $(TEST) -count=10 -timeout 3h \
		$$(grep -rl --include='*_test.go' testseed internal client | xargs dirname | sort -u | sed 's|^|./|') | $(TALLY)

CLIENT_TIME ?= 20m
soak-client:
	BARNABAS_SEED=random BARNABAS_MODEL_TIME=$(CLIENT_TIME) $(RACE) -tags interop -count=1 -timeout 3h \
		-run '^TestModel$$' ./test/applications/client | $(TALLY)

soak-age:
	$(TEST) -tags interop,soak -timeout 2h ./test/brokers/age | $(TALLY)

soak-simulation:
	BARNABAS_SIMULATION_SEEDS=300 $(TEST) -run '^TestSimulation$$' ./test/simulation | $(TALLY)
	BARNABAS_SIMULATION_MIRROR_SEEDS=500 BARNABAS_SIMULATION_TIME=1h BARNABAS_SIMULATION_FIRST_SEED=random $(TEST) -tags soak -timeout 3h \
		-skip '^Test(Simulation|Bank|Backup|ARandomOperatorOfAStandby|RemovedSafeguardsAreFound|.*SlowDisks)$$' ./test/simulation | $(TALLY)
	BARNABAS_SIMULATION_FILLING_SEEDS=500 BARNABAS_SIMULATION_FIRST_SEED=random $(TEST) -timeout 1h \
		-run '^TestTheRunbookFreesDisks' ./test/simulation | $(TALLY)
	$(RACE) -cpu=1 -timeout 2h ./test/simulation | $(TALLY)
soak-mutations:
	$(TEST) -tags soak -timeout 5h -run '^TestRemovedSafeguardsAreFound$$' ./test/simulation | $(TALLY)

# simulate runs a test of the simulation for some time, from the seed FIRST on, with the faults FAULTS or else all.
FIRST := random
FAULTS :=
TAGS :=
simulate = BARNABAS_SIMULATION_FAULTS='$(FAULTS)' BARNABAS_SIMULATION_TIME=$(2) BARNABAS_SIMULATION_FIRST_SEED=$(FIRST) \
	$(TEST) -tags '$(TAGS)' -run '^$(1)$$' -timeout 2h ./test/simulation | $(TALLY)
soak-bank:
	$(call simulate,TestBank,30m)
soak-backup:
	$(call simulate,TestBackup,30m)
STANDBY_TIME ?= 30m
soak-standby:
	$(call simulate,TestARandomOperatorOfAStandby,$(STANDBY_TIME))
soak-slow-disks soak-faults-default: TAGS = soak
soak-slow-disks:
	$(call simulate,TestCleanStopsBesideSlowDisks,20m)
	$(call simulate,TestSlowDisks,1h)
soak-faults-default:
	$(call simulate,TestSimulation,1h)
soak-faults-files: FAULTS = flip-*,*-segment,lose-epochs,files-*,kill,power-loss
soak-faults-files:
	$(call simulate,TestSimulation,20m)
soak-faults-rollback: FAULTS = rollback,manifest-loss,kill,power-loss
soak-faults-links: FAULTS = cut-link,swap-addresses,kill,restart
soak-faults-stops: FAULTS = clean-stops,kill,power-loss,empty-disk,stale-disk,partition
soak-faults-rollback soak-faults-links soak-faults-stops:
	$(call simulate,TestSimulation,5m)
soak-faults-all: FIRST = 3$$(date +%j)000000
soak-faults-all:
	$(call simulate,TestSimulation,30m)

SOAK_RACED := BARNABAS_SOAK=1 $(RACE) -tags interop,release,soak -p 1 -timeout 10h
soak-unit:
	BARNABAS_SOAK=1 ./test/setup
	$(SOAK_RACED) ./internal/... ./cmd/... ./client/... ./barnabastest/... | $(TALLY)
$(SOAK_PROCESSES): soak-test-%:
	BARNABAS_SOAK=1 ./test/setup
	$(SOAK_RACED) -skip '^TestNothingGrowsWithAge$$' ./test/$*/... | $(TALLY)

FUZZ ?= 1m
fuzz:
	for p in $$(grep -rl --include='*_test.go' '^func Fuzz' internal | xargs dirname | sort -u); do fs=$$(go test -list '^Fuzz' ./$$p | grep ^Fuzz) || exit 1; for f in $$fs; do \
		go test -run '^$$' -fuzz "^$$f\$$" -fuzztime $(FUZZ) -fuzzminimizetime 10x ./$$p || exit 1; done; done
