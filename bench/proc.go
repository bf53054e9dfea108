//go:build bench

package bench

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// cpuSeconds returns the user and system time that a process has used (Linux).
func cpuSeconds(pid int) float64 {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	// The name in parentheses may hold anything; fields count after it.
	fields := strings.Fields(string(b[strings.LastIndexByte(string(b), ')')+2:]))
	user, _ := strconv.ParseFloat(fields[11], 64)
	system, _ := strconv.ParseFloat(fields[12], 64)
	return (user + system) / 100
}

// residentMB returns a process's resident memory in MiB.
func residentMB(pid int) float64 { return statusMB(pid, "VmRSS:") }

// peakResidentMB returns the most that residentMB has been.
func peakResidentMB(pid int) float64 { return statusMB(pid, "VmHWM:") }

// resetPeakResident makes peakResidentMB begin again at the current size. See proc_pid_clear_refs(5).
func resetPeakResident(pid int) error {
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)
}

func statusMB(pid int, field string) float64 {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(b)) {
		if rest, ok := strings.CutPrefix(line, field); ok {
			kb, _ := strconv.ParseFloat(strings.Fields(rest)[0], 64)
			return kb / 1024
		}
	}
	return 0
}
