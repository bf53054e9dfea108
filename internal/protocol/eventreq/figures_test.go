package eventreq

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestFiguresHaveTheDocumentedForm(t *testing.T) {
	const stored = `"60000,41 t,,7,1,0,, t,clicks,100,2,300,User:CN=a%2CO=b,my%20app g,%22%0A%25%C3%A9%FF,5 g,billing,9"`
	figures := Figures{
		Time: 60000, Disk: 41,
		Topics: map[string]Traffic{"": {In: 7, Records: 1}, "clicks": {In: 100, Records: 2, Out: 300, User: "User:CN=a,O=b", Client: "my app"}},
		Lag:    map[string]int64{"billing": 9, "\"\n%é\xff": 5},
	}
	if got, err := json.Marshal(figures); string(got) != stored {
		t.Errorf("JSON = %s, %v; want %s", got, err, stored)
	}

	got := Figures{Topics: map[string]Traffic{"earlier": {}}, Lag: map[string]int64{"earlier": 1}}
	if err := json.Unmarshal([]byte(stored), &got); err != nil || !reflect.DeepEqual(got, figures) {
		t.Errorf("figures = %#v, %v; want %#v", got, err, figures)
	}
}

func TestDamagedFiguresAreRejectedAndAdditionsAreSkipped(t *testing.T) {
	for text, isValid := range map[string]bool{
		"": false, "1": false, "1,x": false, "1,2 t,clicks,1": false, "1,2 g,%zz,1": false, "1,2 g,billing": false,
		"1,2": true, "1,2,3 x,new,4 g,billing,9,10": true,
	} {
		if err := new(Figures).UnmarshalText([]byte(text)); (err == nil) != isValid {
			t.Errorf("%q: error = %v, want it valid: %t", text, err, isValid)
		}
	}
}
