package admission

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"testing/synctest"
)

func quiet() *Controller { return New(slog.New(slog.DiscardHandler)) }

func TestOneClaimOverdrawsAndTheOthersWaitInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		c := New(slog.New(slog.NewTextHandler(&log, nil)))
		m := c.Memory("test", 100)
		var first, second Claim
		if !m.Take(&first, 80, nil) || !m.Take(&second, 50, nil) || m.Used() != 130 {
			t.Fatalf("used %d, want 130", m.Used())
		}
		served := make(chan int, 3)
		for i := range 3 {
			go func() {
				var claim Claim
				m.Take(&claim, 200, nil)
				served <- i
				claim.Release()
			}()
			synctest.Wait()
		}
		if got, want := c.Usage()[0], (Usage{Resource: "test", Limit: 100, Used: 130, Waiting: 3, Limited: 3}); got != want {
			t.Errorf("usage = %+v, want %+v", got, want)
		}
		if n := strings.Count(log.String(), "resource limit reached"); n != 1 {
			t.Errorf("%d log lines, want 1", n)
		}
		second.Release()
		for want := range 3 {
			if got := <-served; got != want {
				t.Errorf("served %d, want %d", got, want)
			}
		}
	})
}

func TestCanceledWaitsLeaveTheBudgetWhole(t *testing.T) {
	m := quiet().Memory("test", 1000)
	canceled := make(chan struct{})
	close(canceled)
	var wg sync.WaitGroup
	for i := range 20 {
		var cancel chan struct{}
		if i%2 == 0 {
			cancel = canceled
		}
		wg.Go(func() {
			for n := range 500 {
				var c Claim
				for range 3 {
					m.Take(&c, int64(1+(n*i)%700), cancel)
				}
				c.Release()
			}
		})
	}
	wg.Wait()
	if m.Used() != 0 || m.Waiting() != 0 || m.mu.overdraft {
		t.Fatalf("used %d, waiting %d, overdraft %v", m.Used(), m.Waiting(), m.mu.overdraft)
	}
}

func TestGateBoundsConcurrentCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, release := quiet().Gate("test", "", 3), make(chan struct{})
		var inside atomic.Int32
		for range 10 {
			go func() {
				defer enter(g).Leave()
				inside.Add(1)
				<-release
				inside.Add(-1)
			}()
		}
		for left := int32(10); left > 0; left-- {
			synctest.Wait()
			if got := inside.Load(); got != min(left, 3) {
				t.Errorf("%d of %d calls were admitted", got, left)
			}
			release <- struct{}{}
		}
	})
}

func TestPathsBelongToTheInnermostLogDirectory(t *testing.T) {
	d := quiet().Disks(nil, []string{"/data/1/", "/data/10", "/data/1/nested"})
	for name, want := range map[string]string{
		"/data/1": "/data/1", "/data/1/t-0/x": "/data/1", "/data/10/t-0": "/data/10", "/data/1/nested/x": "/data/1/nested", "/data/11": "",
	} {
		if got := d.of(name).path; got != want {
			t.Errorf("log directory of %s = %q, want %q", name, got, want)
		}
	}
}

func TestCgroupLimit(t *testing.T) {
	for name, c := range map[string]struct {
		self  string
		files map[string]string
		want  int64
	}{
		"none":             {"0::/a", map[string]string{"a/memory.max": "max"}, Unlimited},
		"container":        {"0::/", map[string]string{"memory.max": "1000"}, 1000},
		"ancestor":         {"0::/a/b", map[string]string{"a/b/memory.max": "2000", "a/memory.max": "1000"}, 1000},
		"memory.high":      {"0::/a", map[string]string{"a/memory.max": "2000", "a/memory.high": "1000"}, 1000},
		"v1 container":     {"5:cpu:/x\n4:memory:/docker/x", map[string]string{"memory/memory.limit_in_bytes": "1000"}, 1000},
		"v1 without limit": {"4:memory:/", map[string]string{"memory/memory.limit_in_bytes": "9223372036854771712"}, Unlimited},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.self + "\n")}}
		for file, text := range c.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		if got := cgroupLimit(root); got != c.want {
			t.Errorf("%s: cgroup limit = %d, want %d", name, got, c.want)
		}
	}
}

func TestTheMachinesMemoryIsALimitToo(t *testing.T) {
	const small = "MemTotal:         262144 kB\nMemFree:           10000 kB\n"
	for name, c := range map[string]struct {
		meminfo, cgroup string
		want            int64
	}{
		"no cgroup":      {small, "max", 256 << 20},
		"larger cgroup":  {small, "1073741824", 256 << 20},
		"smaller cgroup": {small, "1000", 1000},
		"hidden file":    {"", "max", Unlimited},
	} {
		root := fstest.MapFS{
			"proc/meminfo":             {Data: []byte(c.meminfo)},
			"proc/self/cgroup":         {Data: []byte("0::/\n")},
			"sys/fs/cgroup/memory.max": {Data: []byte(c.cgroup + "\n")},
		}
		if got := limitUnder(root); got != c.want {
			t.Errorf("%s: memory limit = %d, want %d", name, got, c.want)
		}
	}
}
