package config

import "testing"

func TestEveryTopicConfigSaysHowALinkCopiesIt(t *testing.T) {
	for _, d := range TopicDefinitions() {
		if d.Copy == 0 {
			t.Errorf("%s does not say how a link copies it; add links to its definition", d.Name)
		}
		if d.BoundsRecords() && d.Copy != CopyEffective {
			t.Errorf("%s has Copy %d, want CopyEffective: another cluster's default could delete records", d.Name, d.Copy)
		}
	}
}
