//go:build linux

package main

import (
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"time"
)

func environment(o options, dir string) [][]string {
	output := func(args ...string) string {
		out, err := exec.Command(args[0], args[1:]...).Output()
		if err != nil {
			return "unknown"
		}
		line, _, _ := strings.Cut(string(out), "\n")
		return line
	}
	version := func(peer string) string { return field(installed(peer, "version"), "") }
	kernel, _, _ := strings.Cut(field("/proc/sys/kernel/osrelease", ""), "-")
	machine := "bare metal"
	if strings.Contains(field("/proc/cpuinfo", "flags"), "hypervisor") {
		machine = "virtual machine"
	}
	return [][]string{
		{"Hardware", fmt.Sprintf("%s, %d cores of %s, %.0f GiB", machine, runtime.NumCPU(), field("/proc/cpuinfo", "model name"), numericField("/proc/meminfo", "MemTotal")/(1<<20))},
		{"System", fmt.Sprintf("Linux %s, %s, loopback with %s", kernel, output("findmnt", "-no", "FSTYPE", "-T", dir), field("/proc/sys/net/ipv4/tcp_congestion_control", ""))},
		{"Peers", fmt.Sprintf("%s, %s, RabbitMQ %s, ActiveMQ %s, NATS %s", kafka3, kafka4, version("rabbitmq"), version("activemq"), version("nats"))},
		{"Java", output("java", "--version")},
		{"Rounds", fmt.Sprintf("%d of %v, unless a section says otherwise", o.rounds, o.round)},
		{"A JVM's warm-up", fmt.Sprintf("%d rounds of twice that length for each workload", o.warmUp)},
		{"Date", time.Now().Format(time.DateOnly)},
	}
}

// build returns the commit of a broker binary, which is the last line of its version, or else
// its release.
func build(binary string) string {
	out, err := exec.Command(binary, "--version").Output()
	if err != nil {
		return "unknown"
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	commit := lines[len(lines)-1]
	if words := strings.Fields(lines[0]); commit == "commit unknown" && len(words) > 2 {
		return words[2]
	}
	return commit
}
