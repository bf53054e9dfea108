package health

import "testing"

func TestOnlyEvidenceFromPeersExcludesABroker(t *testing.T) {
	for name, c := range map[string]struct {
		before     Connectivity
		replies    []reply
		tlsCutsOff bool
		want       Connectivity
	}{
		"ZooKeeper is down":           {Connected, []reply{doesNotKnow, noReply}, false, Disconnected},
		"the session lasts":           {Connected, []reply{listsUs, listsUs}, false, Disconnected},
		"the session has expired":     {Disconnected, []reply{omitsUs, doesNotKnow, noReply}, false, Excluded},
		"the peers disagree":          {Disconnected, []reply{omitsUs, listsUs}, false, Disconnected},
		"silence":                     {Connected, []reply{noReply, noReply}, true, Isolated},
		"no peers":                    {Connected, nil, true, Isolated},
		"two reject":                  {Isolated, []reply{rejectsUs, rejectsUs}, true, Excluded},
		"the only peer rejects":       {Isolated, []reply{rejectsUs}, true, Excluded},
		"one of two rejects":          {Isolated, []reply{rejectsUs, noReply}, true, Isolated},
		"old connections still work":  {Connected, []reply{rejectsUs, rejectsUs}, false, Isolated},
		"silence after the exclusion": {Excluded, []reply{noReply, noReply}, false, Excluded},
		"listed after the exclusion":  {Excluded, []reply{listsUs, noReply}, false, Disconnected},
	} {
		if got := c.before.next(c.replies, c.tlsCutsOff); got != c.want {
			t.Errorf("%s: next state = %v, want %v", name, got, c.want)
		}
	}
}
