package admission

import (
	"math"
	"testing"
)

func TestConnectionsLeaveDescriptorsToTheLogs(t *testing.T) {
	for _, limit := range []int{256, 300, 1024, 4096, 65536, 1 << 20, 1 << 30} {
		for _, embedded := range []bool{false, true} {
			d := ShareDescriptors(limit, embedded, 0)
			if used := d.Files + d.Keeper + d.Connections; used > limit-48 || used < min(limit/2, limit-65536) {
				t.Errorf("of %d descriptors %d are given away: %+v", limit, used, d)
			}
			if d.Connections < 16 || embedded != (d.Keeper > 0) {
				t.Errorf("descriptors with limit %d = %+v, want at least 16 connections, and some for ZooKeeper: %t", limit, d, embedded)
			}
		}
	}
	if d := ShareDescriptors(20, true, 0); d.Connections < 8 || d.Keeper < 1 || d.Files < 64 {
		t.Errorf("with hardly any descriptors: %+v", d)
	}
	d := Descriptors{Connections: 100}
	for configured, want := range map[int]int{0: 100, 7: 7, 101: 100, math.MaxInt32: 100} {
		if got := d.Bound(configured); got != want {
			t.Errorf("max.connections=%d: %d connections, expected %d", configured, got, want)
		}
	}
}
