# The benchmark targets. The Makefile includes this file, so paths begin at the repository's root.
.PHONY: bench bench-sustained

bench: build
	./bench/setup
	CGO_ENABLED=0 go -C bench/headline build -o ../../bin/headline .
	./bin/headline $(ARGS)

# bench/README.md describes SYSTEMS, ROWS, SLICE, PAIRS, WARMUP, RATE, PROFILE, SAMPLES and BINARY.
bench-sustained: $(if $(BINARY),,build)
	BARNABAS_BENCH=1 ./test/setup
	BARNABAS_BINARY='$(abspath $(or $(BINARY),bin/barnabas))' BARNABAS_BENCH_SYSTEMS='$(SYSTEMS)' BARNABAS_BENCH_ROWS='$(value ROWS)' \
		BARNABAS_BENCH_SLICE='$(SLICE)' BARNABAS_BENCH_PAIRS='$(PAIRS)' BARNABAS_BENCH_WARM_UP='$(WARMUP)' BARNABAS_BENCH_RATE='$(RATE)' \
		BARNABAS_BENCH_PROFILE='$(abspath $(PROFILE))' BARNABAS_BENCH_SAMPLES='$(abspath $(SAMPLES))' \
		go test -tags bench -vet=off -count=1 -timeout 4h -exec '$(CURDIR)/bench/isolate' -v ./bench -run TestSustained

bench-tier: build
	./test/setup
	BARNABAS_BINARY='$(CURDIR)/bin/barnabas' go test -tags interop -run '^$$' -bench . -benchtime 3x -timeout 1h ./test/features/tier

# Each longer set runs the tests of these files in bench/.
bench-scale: FILES = scale scale_steps scale_brokers partitions
bench-failover: FILES = failover
bench-storage: FILES = storage latency
bench-commands: FILES = commands
bench-scale bench-failover bench-storage bench-commands: build
	./test/setup
	BARNABAS_BINARY='$(CURDIR)/bin/barnabas' go test -tags bench -count=1 -timeout 2h -v ./bench \
		-run "^($$(grep -ho '^func Test[A-Za-z0-9]*' $(FILES:%=bench/%_test.go) | cut -c6- | paste -sd'|'))$$"

.PHONY: bench-rest
bench-rest: build
	BARNABAS_BINARY='$(CURDIR)/bin/barnabas' go test -tags bench -count=1 -timeout 1h -v ./bench -run TestRESTProxy

.PHONY: bench-mirror
bench-mirror: build
	BARNABAS_BENCH=1 ./test/setup
	BARNABAS_BINARY='$(CURDIR)/bin/barnabas' go test -tags bench -count=1 -timeout 1h -v ./bench -run TestMirrorBeside

# CASES is a pattern for SYSTEM/VICTIM, as in barnabas/leader, and CLIENTS a list, as in 'java franz-go'.
.PHONY: bench-dead-machine
bench-dead-machine: build
	./test/setup
	BARNABAS_BINARY='$(CURDIR)/bin/barnabas' BARNABAS_BENCH_CLIENTS='$(CLIENTS)' \
		go test -tags bench -count=$(or $(COUNT),1) -timeout 3h -v ./bench -run 'TestDeadMachine/$(CASES)'

# bench/README.md describes CASES, RATE, DURATION, DISK and BINARY.
.PHONY: bench-busy
bench-busy: $(if $(BINARY),,build)
	$(if $(findstring /barnabas,$(CASES)),,./test/setup)
	BARNABAS_BINARY='$(abspath $(or $(BINARY),bin/barnabas))' \
		BARNABAS_BENCH_RATE='$(RATE)' BARNABAS_BENCH_SECONDS='$(DURATION)' BARNABAS_BENCH_DISK_GB='$(DISK)' \
		BARNABAS_BENCH_PROFILE='$(abspath $(PROFILE))' \
		go test -tags bench -vet=off -count=1 -timeout 4h -v ./bench -run 'TestBusy/$(CASES)'

# bench/README.md describes SYSTEMS, ROWS, PAIRS, ROUND, IOPS, WARMUP, DURATION, PARTITIONS, KEEP and BINARY.
.PHONY: bench-fsync
bench-fsync: $(if $(BINARY),,build)
	BARNABAS_BINARY='$(abspath $(or $(BINARY),bin/barnabas))' BARNABAS_BENCH_SYSTEMS='$(SYSTEMS)' BARNABAS_BENCH_ROWS='$(value ROWS)' \
		BARNABAS_BENCH_PAIRS='$(PAIRS)' BARNABAS_BENCH_ROUND_MS='$(ROUND)' BARNABAS_BENCH_IOPS='$(IOPS)' \
		BARNABAS_BENCH_WARM_UP='$(WARMUP)' BARNABAS_BENCH_SECONDS='$(DURATION)' BARNABAS_BENCH_PARTITIONS='$(PARTITIONS)' \
		BARNABAS_BENCH_KEEP='$(KEEP)' go test -tags bench -vet=off -count=1 -timeout 4h -v ./bench -run TestCostOfFsync
