package provision

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/java/properties"
	"barnabas/internal/java/textfile"
	"barnabas/internal/tool/cli"
)

// setting is a property that an option sets on every node. It is not kept in cluster.json: a node that is
// added later gets it as an edit that all others share, so that removing the lines turns it off for good.
type setting struct{ option, key, value string }

// readNotifySettings takes the URLs from files, since other users of the machine can read a command line.
func readNotifySettings(a *cli.Args) (settings []setting, err error) {
	for _, s := range []setting{{option: "notify-url-file", key: "notify.url"}, {option: "heartbeat-url-file", key: "notify.heartbeat.url"}} {
		if !a.Has(s.option) {
			continue
		}
		file := a.Text(s.option)
		if strings.Contains(file, "://") { // the error of opening it would show the URL
			return nil, cli.Terse("--%s takes a file that has the URL, since other users of this machine can read a command line", s.option)
		}

		text, err := textfile.Read(file, properties.MaxFileSize)
		if err == nil {
			s.value = strings.TrimSpace(string(text))
			err = config.CheckWebhookURL(s.value)
		}
		if err != nil {
			return nil, fmt.Errorf("--%s %s: %w", s.option, file, err)
		}
		settings = append(settings, s)
	}

	if a.Has("notify-name") {
		settings = append(settings, setting{option: "notify-name", key: "notify.name", value: strings.TrimSpace(a.Text("notify-name"))})
	}
	return settings, nil
}

// putNotify gives a node's properties the requested settings, in place of earlier values.
func (p *plan) putNotify(name string) error {
	var added text
	for _, s := range p.notify {
		existing, err := p.readProperties(name)
		if err != nil {
			return err
		}
		old, isSet := existing[s.key]
		if !isSet {
			added.set(s.key, s.value)
		} else if err := p.replaceSetting(name, old, s); err != nil {
			return err
		}
	}
	if added.Len() == 0 {
		return nil
	}

	var heading text
	heading.section("Notifications: docs/operate/history.md. The URLs are secrets, and the same on all nodes.")
	data, err := p.dir.read(name)
	if err != nil {
		return err
	}
	p.dir.put(name, slices.Concat(data, []byte("\n"+heading.String()+added.String())))
	return nil
}

// replaceSetting leaves a line in another form than init writes to the operator, without showing the value.
func (p *plan) replaceSetting(name, old string, s setting) error {
	data, err := p.dir.read(name)
	if err != nil {
		return err
	}
	updated, _ := carryOver(string(data), properties.Format(s.key, old), properties.Format(s.key, s.value))
	p.dir.put(name, []byte(updated))

	values, err := p.readProperties(name)
	if err == nil && properties.Trim(values[s.key]) != s.value {
		p.leaveToOperator(name, fmt.Sprintf("%s, as given with --%s", s.key, s.option))
	}
	return err
}
