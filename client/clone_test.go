package client

import (
	"encoding/json"
	"reflect"
	"sync"
	"testing"
)

func TestACopyOfARecordKeepsItsTypesAndSharesNothing(t *testing.T) {
	type order struct {
		Lines map[string]any
		Raw   json.RawMessage
		Self  *order
		id    int
	}
	build := func() (*Record, *order) {
		o := &order{Lines: map[string]any{"bread": []int{2}, "none": nil}, Raw: json.RawMessage("1"), id: 7}
		o.Self = o
		headers := []Header{{"h", []byte("v")}, {"null", nil}, {"empty", []byte{}}}
		return &Record{Key: []byte("k"), Value: o, Partition: new(int32(3)), Headers: headers}, o
	}
	r, o := build()
	got := r.clone()
	clear(r.Key.([]byte))
	clear(r.Headers[0].Value)
	clear(o.Lines["bread"].([]int))
	clear(o.Lines)
	clear(o.Raw)
	o.id, *r.Partition = 0, 0
	if want, _ := build(); !reflect.DeepEqual(got, want) {
		t.Errorf("the copy is %+v with the value %+v", got, got.Value)
	}
}

func TestACopySharesWhatAnotherGoroutineMayWrite(t *testing.T) {
	type locked struct {
		sync.RWMutex
		Items map[string]int
	}
	type pointsToLock struct {
		Lock  *sync.Mutex
		Items map[string]int
	}
	type generated struct {
		_     [0]sync.Mutex
		Items map[string]int
	}
	type order struct {
		Skipped map[string]int `json:"-"`
		//lint:ignore SA5008 encoding/json documents this tag for a field named "-", which must be copied.
		Dash      map[string]int `json:"-,"`
		Locked    *locked
		List      []locked
		Pointing  *pointsToLock
		Generated *generated
	}

	items := map[string]int{}
	value := &order{items, items, &locked{Items: items}, []locked{{Items: items}}, &pointsToLock{Items: items}, &generated{Items: items}}
	got := cloneValue(value).(*order)
	items["later"] = 1

	for _, field := range []struct {
		name   string
		items  map[string]int
		shared bool
	}{
		{"Skipped", got.Skipped, true},
		{"Dash", got.Dash, false},
		{"Locked", got.Locked.Items, true},
		{"List", got.List[0].Items, true},
		{"Pointing", got.Pointing.Items, true},
		{"Generated", got.Generated.Items, false},
	} {
		if shared := len(field.items) > 0; shared != field.shared {
			t.Errorf("%s: shared = %t, want %t", field.name, shared, field.shared)
		}
	}
}
