package client

import (
	"encoding/json"
	"reflect"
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
