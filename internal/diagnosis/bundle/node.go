package bundle

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/command"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/semaphore"
)

const partCommand = "debug.collect"

var _ = command.Define[partRequest](command.Spec{
	Name: partCommand, Access: command.Alter,
	Summary: "Returns one file of a broker for a debug bundle.",
})

// The parts of a node, which are also the names of their files.
const (
	processPart    = "process.json"
	propertiesPart = "properties.txt"
	logPart        = "log.txt"
	metricsPart    = "metrics.txt"
	goroutinePart  = "goroutines.txt"
	heapPart       = "heap.pprof"
	cpuPart        = "cpu.pprof"
)

// MaxProfile is the longest CPU profile.
const MaxProfile = 30 * time.Second

type partRequest struct {
	Part      string `json:"part"`
	ProfileMs int64  `json:"profile_ms,omitempty"` // the length of cpuPart
}

type partResponse struct {
	Gzip []byte `json:"gzip"`
}

// Node is what one broker has for a bundle.
type Node struct {
	Release string
	Started time.Time
	Config  *config.Dynamic
	Log     *RecentLog // nil if the program keeps none
	Metrics func(context.Context, io.Writer) error
}

// Handle adds the command that returns a part.
func (n Node) Handle(handlers command.Handlers) {
	turn := semaphore.New(1) // bounds the memory, and a process has only one CPU profile at a time
	command.Handle(handlers, partCommand, func(ctx context.Context, in partRequest) (partResponse, error) {
		if err := turn.Acquire(ctx); err != nil {
			return partResponse{}, err
		}
		defer turn.Release()

		var compressed bytes.Buffer
		out := gzip.NewWriter(&compressed)
		err := n.write(ctx, in, out)
		err = errors.Join(err, out.Close())
		return partResponse{Gzip: compressed.Bytes()}, err
	})
}

func (n Node) write(ctx context.Context, in partRequest, out io.Writer) (err error) {
	switch in.Part {
	case processPart:
		_, err = out.Write(indented(n.process()))
	case propertiesPart:
		_, err = io.WriteString(out, strings.Join(n.Config.Load().Redacted(), "\n")+"\n")
	case logPart:
		if n.Log == nil {
			return errors.New("the program that runs this broker keeps no log")
		}
		_, err = out.Write(n.Log.Lines())
	case metricsPart:
		err = n.Metrics(ctx, out)
	case goroutinePart:
		err = pprof.Lookup("goroutine").WriteTo(out, 1) // 2 would show arguments (invariant 1)
	case heapPart:
		err = pprof.Lookup("heap").WriteTo(out, 0)
	case cpuPart:
		err = profileCPU(ctx, min(time.Duration(in.ProfileMs)*time.Millisecond, MaxProfile), out)
	default:
		err = fmt.Errorf("this release has no part %.100q", in.Part)
	}
	return err
}

// process leaves out the command line and the environment, which can have secrets.
func (n Node) process() map[string]any {
	process := map[string]any{
		"release":      n.Release,
		"go":           runtime.Version(),
		"platform":     runtime.GOOS + "/" + runtime.GOARCH,
		"cpus":         runtime.GOMAXPROCS(0),
		"memory_limit": debug.SetMemoryLimit(-1),
		"started":      n.Started,
		"time":         time.Now(),
	}
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range build.Settings {
			if setting.Key == "vcs.revision" {
				process["commit"] = setting.Value
			}
		}
	}
	return process
}

func profileCPU(ctx context.Context, length time.Duration, out io.Writer) error {
	if err := pprof.StartCPUProfile(out); err != nil {
		return err
	}
	defer pprof.StopCPUProfile()
	pacing.Sleep(ctx, length)
	return ctx.Err()
}

func indented(v any) []byte {
	encoded, _ := json.MarshalIndent(v, "", "  ") // of this package's plain values
	return append(encoded, '\n')
}
