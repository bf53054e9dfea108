package config

import (
	"strings"
	"testing"
)

func TestAWebhookURLIsCheckedAndNotShown(t *testing.T) {
	for _, key := range []string{"notify.url", "notify.heartbeat.url"} {
		for url, want := range map[string]string{
			"":                                     "",
			"https://hunter2.test/a?m={{.text}}\n": "",
			"http://user:hunter2@[::1]:8080":       "",
			"hunter2.test/path":                    "must begin with https://",
			"file:///hunter2":                      "must begin with https://",
			`"https://hunter2.test"`:               "malformed",
			"https://hunter2.test/%zz":             "malformed",
			"https:///hunter2":                     "has no host",
			"https://hunter2.test:70000":           "from 1 to 65535",
			"https://hunter2.test/a # comment":     "contains a space",
		} {
			_, err := NewBroker(map[string]string{key: url})
			switch {
			case want == "" && err != nil:
				t.Errorf("%s=%s: error = %v, want none", key, url, err)
			case want != "" && (err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2")):
				t.Errorf("%s=%s: error = %v, want one with %q and without the URL", key, url, err, want)
			}
		}

		_, err := NewBroker(map[string]string{key: "https://hunter2.test", "history.enable": "false"})
		if want := key + " needs history.enable=true"; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("without a history: error = %v, want one with %q", err, want)
		}
	}
}
