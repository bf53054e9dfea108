package simulation

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"barnabas/internal/tool"
	"barnabas/internal/tool/cli"
)

// This file has the manual's steps of a rehearsal. They run the real commands, and read their text.

// region is one cluster of a rehearsal.
type region struct {
	site
	name     string
	other    *region
	source   string // the other's address, as this one reaches it
	down     bool
	follows  bool
	followed bool // it has or had a link

	cutsStopped bool
}

// regions is the state of a rehearsal. One goroutine uses it.
type regions struct {
	ctx              context.Context
	primary, standby *region
	active           *region // where the applications are
	consistent       bool
	rng              *random
	tail             *tailWorker // nil unless one runs
	ledger           operatorLedger
	printed          strings.Builder
	transcript       strings.Builder
}

// brokenRule ends a rehearsal, as a panic.
type brokenRule struct{ rule, detail string }

func (x *regions) violate(rule, format string, args ...any) {
	panic(brokenRule{rule, fmt.Sprintf(format, args...)})
}

// retry repeats f until it succeeds.
func (x *regions) retry(f func() error) {
	for began := time.Now(); ; wait(x.ctx, 500*time.Millisecond) {
		err := f()
		if err == nil {
			return
		}
		if time.Since(began) > time.Minute {
			x.violate(liveness, "%v", err)
		}
	}
}

// rehearse runs the lines, and then the further steps.
func rehearse(r rehearsal, further ...func(*regions)) (outcome rehearsalOutcome) {
	ctx, cancel := context.WithCancel(context.Background())
	rng := newRandom(r.seed)
	brokers := host(1)
	if r.seed%8 == 7 {
		brokers = 3
	}
	properties := map[string]string{
		"log.retention.ms":                             "604800000",
		"authorizer.class.name":                        "kafka.security.authorizer.AclAuthorizer",
		"super.users":                                  "User:ANONYMOUS",
		"group.coordinator.rebalance.protocols":        "classic,share",
		"share.coordinator.state.topic.num.partitions": "1",
		"share.coordinator.state.topic.min.isr":        "1",
		"offsets.topic.segment.bytes":                  "65536",
		"transaction.state.log.min.isr":                "1",
		"min.insync.replicas":                          "1",
	}
	for _, kind := range []string{"default", "offsets.topic", "transaction.state.log", "share.coordinator.state.topic"} {
		properties[kind+".replication.factor"] = fmt.Sprint(int(brokers))
	}
	x := &regions{ctx: ctx, consistent: r.seed%2 == 1, ledger: newOperatorLedger()}
	x.primary = &region{name: "primary", site: newSiteOf(ctx, brokers, rng.fork(), &history{}, 9192, properties)}
	x.standby = &region{name: "standby", site: newSiteOf(ctx, brokers, rng.fork(), &history{}, 9292, properties)}
	x.primary.other, x.standby.other = x.standby, x.primary
	x.active = x.primary
	x.rng = rng.fork()
	for _, c := range []*region{x.primary, x.standby} {
		c.source = c.reach(c.other.site)
		defer c.w.running.Wait()
		defer c.close()
	}
	defer cancel()
	defer x.stopTail()
	defer func() {
		switch failure := recover().(type) {
		case nil:
		case brokenRule:
			outcome.rule, outcome.detail = failure.rule, failure.detail
		default:
			panic(failure)
		}
		outcome.printed = x.printed.String()
		outcome.transcript = x.transcript.String()
	}()
	x.setUp()
	for _, line := range r.lines {
		fmt.Fprintf(&x.transcript, "# %s\n", line)
		if words := strings.Fields(line); len(words) > 1 {
			x.change(words[0], words[1], words[2:])
		} else {
			x.step(line)
		}
	}
	for _, step := range further {
		step(x)
	}
	return outcome
}

func (x *regions) setUp() {
	x.retry(x.primary.healthy)
	x.retry(x.standby.healthy)
	for _, topic := range append([]string{resultTopic, extraTopic}, inputTopics...) {
		x.must(x.primary, "topics --create --partitions 2 --topic "+topic)
	}
	for _, topic := range inputTopics {
		x.writeInput(x.primary, topic)
		x.grant(x.primary)
	}
	x.follow(x.standby, "create", true)
}

// step takes one of the manual's steps. With the suffix -unread, the operator ignores what follow
// prints, so the command that moves the applications must print it again. With the suffix -by-topic,
// the step takes several commands.
func (x *regions) step(name string) {
	name, unread := strings.CutSuffix(name, "-unread")
	name, byTopic := strings.CutSuffix(name, "-by-topic")
	failOver, promote := x.failOver, x.promote
	follow := func(c *region) { x.follow(c, "follow --truncate", !unread) }
	if byTopic {
		failOver, promote, follow = x.failOverByTopic, x.promoteByTopic, x.followByTopic
	}

	switch name {
	case "wait":
		wait(x.ctx, 20*time.Second)
		x.noteCompared()
		x.checkZnodes()
	case "drill":
		failOver()
	case "empty-drill": // no application runs, so the operator takes no step, and nothing is set aside
		x.must(x.standby, "mirror failover --name primary --latest")
		x.follow(x.standby, "follow", false)
	case "end-drill":
		follow(x.standby)
	case "outage":
		x.primary.w.shutDown(x.primary.w.machines...)
		x.primary.down = true
	case "failover":
		failOver()
		x.active = x.standby
	case "return":
		x.primary.w.startUp(x.primary.w.machines...)
		x.retry(x.primary.healthy)
		x.primary.down = false
	case "follow":
		follow(x.primary)
	case "promote":
		promote()
		x.active = x.primary
	case "protect":
		follow(x.standby)
	default:
		panic("unknown step " + name)
	}
}

func (x *regions) follow(c *region, action string, obeys bool) {
	pattern := ""
	if !c.followed {
		pattern = ".*"
	}
	report := x.startFollowing(c, action, pattern)
	if obeys {
		x.obey(c, report)
		x.awaitProtection(c)
	}
	x.noteCompared()
}

// startFollowing runs one command, with --topics unless the pattern is empty, and returns its report.
func (x *regions) startFollowing(c *region, action, pattern string) string {
	x.resumeCuts(c.other)
	line := "mirror " + action + " --name " + c.other.name
	if pattern != "" {
		line += " --topics '" + pattern + "'"
	}
	if !c.followed {
		line += " --acls --source " + c.source
		if x.consistent {
			line += " --consistent"
		} else {
			line += " --without-cuts"
		}
	}
	report := x.must(c, line)
	if offered, want := strings.Contains(report, "barnabas mirror promote"), c == x.primary; offered != want {
		x.violate("remedies", "the %s is told to promote: %v, want %v", c.name, offered, want)
	}
	c.follows = true
	c.followed = true
	return report
}

// awaitProtection waits for a link without problems, and for a recovery point from after the call.
func (x *regions) awaitProtection(c *region) {
	x.resumeCuts(c.other)
	wait(x.ctx, 8*time.Second)
	recent := regexp.MustCompile(`recovery point is [0-6]\.\d s old`)
	x.retry(func() error {
		status, err := x.run(c, "mirror status")
		if err == nil && (!x.consistent || recent.MatchString(status)) {
			return nil
		}
		x.obey(c, status)
		wait(x.ctx, 10*time.Second)
		return fmt.Errorf("the %s protects nothing:\n%s", c.name, status)
	})
}

func (x *regions) failOver() { x.checkFailover(x.sendFailover("")) }

func (x *regions) sendFailover(options string) string {
	line := "mirror failover --name primary" + options
	report, err := x.run(x.standby, line)
	if err != nil && strings.Contains(report, "--latest") {
		report = x.must(x.standby, line+" --latest")
	} else if err != nil {
		report = x.must(x.standby, line)
	}
	return report
}

// checkFailover takes the printed steps of a failover, and checks the result.
func (x *regions) checkFailover(report string) {
	x.noteCompared()
	x.standby.follows = false
	x.checkTail()
	x.obey(x.standby, report)
	x.checkJobs(x.standby)
	x.checkTransaction(report)
	x.checkAccess(x.standby)
	x.checkOverrides(x.standby)
}

const promoteLine = "mirror promote --name standby --quiet-period 1s --timeout 15s"

func (x *regions) promote() {
	report, err := x.run(x.primary, promoteLine)
	if err != nil && x.obey(x.primary, report) {
		report, err = x.run(x.primary, promoteLine)
	}
	switch {
	case err == nil:
		x.checkPromotedRecords(report)
	case strings.Contains(report, "failover --latest") && !strings.Contains(report, "topics --delete"):
		report = x.must(x.primary, "mirror failover --name standby --latest")
	default:
		x.violate("remedies", "the printed steps do not lead to a promotion:\n%s", report)
	}
	x.noteCompared()
	x.primary.follows = false
	x.obey(x.primary, report)
	x.checkJobs(x.primary)
	x.checkAccess(x.primary)
	x.checkConfigs()
	x.checkOverrides(x.primary)
	x.checkDeletion()
}

var (
	printedStep = regexp.MustCompile(`(?m)^ +\d+\. (.*)\n +barnabas (.*)$`)
	shellWord   = regexp.MustCompile(`'[^']*'|\S+`)
)

// obey runs the commands of the numbered steps in a text, and reports whether there were any.
func (x *regions) obey(c *region, text string) (obeyed bool) {
	for _, match := range printedStep.FindAllStringSubmatch(text, -1) {
		line := match[2]
		onlyReads := strings.HasPrefix(line, "consume ") || strings.HasPrefix(line, "console-") || strings.Contains(line, "describe")
		if onlyReads || strings.HasPrefix(line, "mirror promote") || !x.ledger.applies(c, match[1], line) {
			continue
		}
		if strings.HasPrefix(line, "topics --delete") {
			x.checkDeletable(c, strings.Fields(line)[3])
		}
		x.must(c, line)
		obeyed = true
	}
	wait(x.ctx, time.Second) // for all brokers to apply them
	return obeyed
}

// must repeats a command until it succeeds.
func (x *regions) must(c *region, line string) (output string) {
	x.retry(func() (err error) {
		output, err = x.run(c, line)
		if err != nil {
			wait(x.ctx, 5*time.Second)
			return fmt.Errorf("%s: %s", line, output)
		}
		return nil
	})
	return output
}

func (x *regions) run(c *region, line string) (string, error) {
	words := shellWord.FindAllString(line, -1)
	for i, word := range words {
		words[i] = strings.Trim(word, "'")
	}
	output, err := c.barnabas(words)
	fmt.Fprintf(&x.transcript, "%s$ %s\n", c.name, line)
	if words[0] == "mirror" {
		x.printed.WriteString(output)
		x.transcript.WriteString(output)
	}
	return output, err
}

// barnabas runs a command on the site's network, and returns all that it prints.
func (s site) barnabas(words []string) (string, error) {
	if !slices.Contains(words, "--bootstrap-server") {
		words = append(words, "--bootstrap-server", brokerAddress(1))
	}
	var output strings.Builder
	call := &cli.Call{Context: cli.WithDialer(s.ctx, s.net.Dial), In: strings.NewReader(""), Out: &output, Err: &output}
	err := tool.Find(words[0]).Execute(call, words[1:])
	return output.String(), err
}
