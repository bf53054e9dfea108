package mirror

import "testing"

func TestARepeatedFollowAsksForNothingNew(t *testing.T) {
	link := Link{Source: "a:1", Consistent: true, RateLimit: 5, ReplicationFactor: 3}
	secrets := map[string]string{"security.protocol": "SSL"}
	for name, c := range map[string]struct {
		request Request
		differs bool
	}{
		"no settings":    {Request{}, false},
		"the same":       {Request{Link: link, Secrets: secrets}, false},
		"another source": {Request{Link: Link{Source: "b:1"}}, true},
		"other secrets":  {Request{Secrets: map[string]string{}}, true},
		"ACLs":           {Request{Link: Link{ACLs: true}}, true},
		"no rate limit":  {Request{Link: Link{RateLimit: -1}}, true},
		"fewer replicas": {Request{Link: Link{ReplicationFactor: 1}}, true},
	} {
		if got := c.request.differsFrom(link, secrets); got != c.differs {
			t.Errorf("%s: request differs from the link = %t, want %t", name, got, c.differs)
		}
	}
}
