package metrics

import (
	"runtime"
	"runtime/metrics"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// process writes the standard process_* series, and go_* in place of jvm_*.
func (s *scrape) process() {
	samples := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/cycles/total:gc-cycles"}}
	metrics.Read(samples)
	s.out.Gauge("go_memstats_heap_alloc_bytes", "Heap bytes in use.").Sample(float64(samples[0].Value.Uint64()))
	s.out.Counter("go_gc_cycles_total_gc_cycles_total", "Completed garbage collections.").Sample(float64(samples[1].Value.Uint64()))
	s.out.Gauge("go_goroutines", "Number of goroutines.").Sample(float64(runtime.NumGoroutine()))
	s.out.Counter("process_cpu_seconds_total", "User and system CPU time.").Sample(cpuTime().Seconds())

	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) == nil {
		s.out.Gauge("process_max_fds", "Limit of open file descriptors.").Sample(float64(limit.Cur))
	}

	self, err := procfs.Self()
	if err != nil {
		return // not Linux
	}
	if open, err := self.FileDescriptorsLen(); err == nil {
		s.out.Gauge("process_open_fds", "Open file descriptors.").Sample(float64(open))
	}
	if stat, err := self.Stat(); err == nil {
		s.out.Gauge("process_resident_memory_bytes", "Resident memory.").Sample(float64(stat.ResidentMemory()))
		s.out.Gauge("process_virtual_memory_bytes", "Virtual memory.").Sample(float64(stat.VirtualMemory()))
		if started, err := stat.StartTime(); err == nil {
			s.out.Gauge("process_start_time_seconds", "Start time since the Unix epoch.").Sample(started)
		}
	}
	if io, err := self.IO(); err == nil {
		s.page.Bean(kafkaServer, "name", "linux-disk-read-bytes").Gauge(int64(io.ReadBytes))
		s.page.Bean(kafkaServer, "name", "linux-disk-write-bytes").Gauge(int64(io.WriteBytes))
	}
}
