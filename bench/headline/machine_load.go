//go:build linux

package main

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// coresBusy includes the client and the kernel.
	coresBusy metric = "cores_busy_percent"
	// diskBusy is the part of the time in which the disk had a request. One that serves many at once can be
	// at 100% and have room for more.
	diskBusy metric = "disk_busy_percent"
)

// withMachineLoad adds to a measurement how busy the cores were, and the disk that holds dir. It leaves out the disk
// if the file system has no device of its own.
func withMachineLoad(dir string, measure func() (sample, error)) (sample, error) {
	began := time.Now()
	busyBefore, totalBefore := machineCPU()
	diskBefore, hasDisk := diskBusyTime(dir)

	got, err := measure()
	if err != nil {
		return nil, err
	}

	busy, total := machineCPU()
	got[coresBusy] = 100 * (busy - busyBefore) / (total - totalBefore)
	if disk, _ := diskBusyTime(dir); hasDisk {
		got[diskBusy] = 100 * (disk - diskBefore).Seconds() / time.Since(began).Seconds()
	}
	return got, nil
}

func diskBusyTime(dir string) (_ time.Duration, known bool) {
	const ioTicksColumn = 9

	var stat unix.Stat_t
	if unix.Stat(dir, &stat) != nil {
		return 0, false
	}
	columns := strings.Fields(field(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(stat.Dev), unix.Minor(stat.Dev)), ""))
	if len(columns) <= ioTicksColumn {
		return 0, false
	}
	ms, err := strconv.ParseInt(columns[ioTicksColumn], 10, 64)
	return time.Duration(ms) * time.Millisecond, err == nil
}
