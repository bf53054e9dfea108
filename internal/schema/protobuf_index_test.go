package schema

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestLocalFileIsEncodedWithTheIndexesOfTheStoredSchema(t *testing.T) {
	const siblings = `message A { int32 cents = 1; } message B { int32 age = 1; } }`
	const stored = `syntax = "proto3"; message M { repeated M.MEntry m = 1;
		message MEntry { option map_entry = true; string key = 1; string value = 2; } ` + siblings
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]any{"id": 1, "schemaType": Protobuf, "schema": stored})
	}))
	defer server.Close()
	registry, err := NewRegistry(map[string]string{URLProperty: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	local := mustLoad(t, "m.proto", `syntax = "proto3"; message M { map<string, string> m = 1; `+siblings)
	s, err := registry.Register(t.Context(), "t-value", local, true)
	if err == nil {
		s, err = s.WithMessage("M.B")
	}
	if err != nil {
		t.Fatal(err)
	}
	payload, err := s.Encode([]byte(`{"age":7}`))
	if got := show((&Decoder{Registry: registry}).Decode(t.Context(), payload, nil)); err != nil || got != `{"age":7}` {
		t.Errorf(`encoded and decoded message = %s, %v; want {"age":7}`, got, err)
	}
}
