package config

import (
	"errors"
	"net/url"
	"strconv"
	"strings"
	"unicode"
)

// The URLs are static, or anybody who may alter configs could aim a broker at an internal address. They are
// passwords, since whoever has one can post to the receiver.
var notifyDefinitions = []Definition{
	def("notify.url", TypePassword, null, anything, Medium, ReadOnly,
		"A webhook, such as Slack's, that is told when a problem begins and ends. Give every broker the same.").ours(),
	def("notify.heartbeat.url", TypePassword, null, anything, Medium, ReadOnly,
		"A URL that one broker requests every minute, so that a service can tell when the whole cluster is silent.").ours(),
	def("notify.name", TypeString, "", anything, Low, ReadOnly,
		"The name of the cluster in notifications. The default is its id.").ours(),
}

// checkNotify rejects a URL to which nothing would ever be sent. It is no Validator, whose error shows the value.
func (b *Broker) checkNotify(p *problems) {
	for _, key := range []string{"notify.url", "notify.heartbeat.url"} {
		address := b.String(key)
		if address == "" {
			continue
		}

		if err := CheckWebhookURL(address); err != nil {
			p.add(BadValue, key, key+": "+err.Error())
		}
		p.conflict(b.Bool("history.enable"), key, key+" needs history.enable=true, since the history finds the problems")
	}
}

// CheckWebhookURL checks a value of notify.url or notify.heartbeat.url. Its error has no part of the URL.
func CheckWebhookURL(address string) error {
	if strings.ContainsFunc(address, unicode.IsSpace) {
		return errors.New("the URL contains a space or a line break")
	}

	parsed, err := url.Parse(address)
	switch {
	case err != nil:
		return errors.New("the URL is malformed; expected https://HOST/PATH")
	case parsed.Scheme != "https" && parsed.Scheme != "http":
		return errors.New("the URL must begin with https:// or http://")
	case parsed.Hostname() == "":
		return errors.New("the URL has no host")
	}

	if port, err := strconv.ParseUint(parsed.Port(), 10, 16); parsed.Port() != "" && (err != nil || port == 0) {
		return errors.New("the port of the URL must be from 1 to 65535")
	}
	return nil
}
