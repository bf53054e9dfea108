package placement

import "testing"

func TestAssignments(t *testing.T) {
	for _, c := range []struct {
		m  map[int32][]int32
		ok bool
	}{
		{map[int32][]int32{0: {1, 2}, 1: {2, 1}}, true}, {map[int32][]int32{0: {1}, 2: {1}}, false}, {map[int32][]int32{-1: {1}}, false},
		{map[int32][]int32{0: {1}, 1: {1, 2}}, false}, {map[int32][]int32{0: {1, 1}}, false}, {map[int32][]int32{0: {}}, false}, {map[int32][]int32{0: {-3}}, false},
	} {
		if _, err := CheckAssignment(c.m); (err == nil) != c.ok {
			t.Errorf("CheckAssignment(%v): error = %v, want valid: %t", c.m, err, c.ok)
		}
	}
}
