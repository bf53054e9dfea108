//go:build interop && release

package problems

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// explains checks a remedy whose command only lists the causes, and may fail because there are some.
func explains(code, cause string) func(observer, status) {
	return func(o observer, s status) {
		o.until(func() string {
			stdout, stderr, _ := real.Try(o.t, patience, o.shell(s.find(code).CommandLine))
			if !strings.Contains(stdout, cause) {
				return fmt.Sprintf("the command of %s does not print %q:\n%s%s", code, cause, stdout, stderr)
			}
			return ""
		})
	}
}

func TestEachProblemOfALinkShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	address := "127.0.0.1:" + real.FreePort(t)
	source := fixture.Start(t, 1, withLogin(address, "link"))
	source.Run("acls add --allow-principal User:link --operation Read --operation DescribeConfigs --topic *")
	source.Run("acls add --allow-principal User:link --operation Describe --group *")
	login := " --source-config " + fixture.PropertiesFile(t, loginOf("link")...)
	const (
		denyTopic = " --deny-principal User:link --operation DescribeConfigs --topic t-denied"
		denyGroup = " --deny-principal User:link --operation Describe --group denied"
	)
	observe(t, 1, fixture.With(roomyDisk)).run([]problemCase{{
		codes: []string{"mirror-secrets-unencrypted"}, state: "healthy",
		cause: func(o observer) {
			source.Produce("t-first", "a=1")
			o.Run("mirror create --name east --topics t-.* --without-acls --source " + source.Bootstrap)

			// Only earlier releases store credentials without a password.encoder.secret.
			_, released := real.ReleaseAt(t, real.Release0_13)
			o.Roll(released)
			o.Run("mirror update --name east --source " + address + login)
			o.Roll(real.Binary(t))
		},
		cure: func(o observer) { o.restart("password.encoder.secret=0123456789abcdef") },
	}, {
		codes: []string{"mirror-topic-skipped"}, state: "degraded",
		cause: func(o observer) {
			o.Produce("t-taken.v1", "a=local")
			o.Produce("t-taken-v1", "a=innocent") // the name in the remedy must not match as a pattern
			source.Produce("t-taken.v1", "a=mirrored")
		},
	}, {
		codes: []string{"mirror-topic"}, state: "degraded",
		cause: func(o observer) {
			fixture.Equal(t, o.Read("t-taken.v1", 0), "0:a=mirrored")
			fixture.Equal(t, o.Read("t-taken-v1", 0), "0:a=innocent")
			source.Run("acls add" + denyTopic)
			source.Produce("t-denied", "a=1")
		},
		check: explains("mirror-topic", "t-denied"),
		cure:  func(observer) { source.Run("acls remove --force" + denyTopic) },
	}, {
		codes: []string{"mirror-group"}, state: "degraded",
		cause: func(o observer) {
			source.Commit("allowed", "t-first", 0, 1)
			source.Commit("denied", "t-first", 0, 1)
			real.Until(t, patience, "the group's offset", func() bool { return o.Committed("denied", "t-first", 0) == 1 })
			source.Run("acls add" + denyGroup)
		},
		check: explains("mirror-group", "group denied"),
		cure:  func(observer) { source.Run("acls remove --force" + denyGroup) },
	}, {
		codes: []string{"mirror-link"}, state: "degraded",
		cause: func(observer) { source.Node(1).Stop() },
		check: explains("mirror-link", address),
		cure:  func(observer) { source.Start(source.Nodes...) },
	}})
}

func TestEachProblemOfAStandbyShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	const setCutInterval = "configs alter --entity-type brokers --entity-default --add-config mirror.cut.interval.ms="
	other := fixture.Start(t, 1)
	observe(t, 1, fixture.With(roomyDisk)).run([]problemCase{{
		codes: []string{"mirror-history-grows"}, state: "healthy",
		cause: func(o observer) {
			o.Run("topics create --topic orders --config retention.ms=-1")
			o.Produce("orders", "a=1", "b=2")
			other.Run("mirror create --name out --topics orders --source " + o.Bootstrap)
			other.Await("get-offsets --topic orders", "orders:0:2")
			other.Run("mirror failover --name out")
			o.Run("mirror follow --name back --topics orders --source " + other.Bootstrap)
			other.DeleteRecords("orders", 0, 2)
		},
	}, {
		codes: []string{"mirror-failed-over"}, state: "healthy",
		cause: func(o observer) {
			other.Produce("drilled", "a=1")
			o.Run("mirror create --name drill --topics drilled --source " + other.Bootstrap)
			o.Read("drilled", 0)
			o.Run("mirror failover --name drill")
		},
		cure: func(o observer) { o.Run("mirror follow --name drill --truncate") },
	}, {
		codes: []string{"mirror-recovery-point"}, state: "degraded",
		cause: func(o observer) {
			other.Produce("ledger", "a=1")
			other.Run(setCutInterval + "200")
			o.Await("mirror create --consistent --name whole --topics ledger --source "+other.Bootstrap, "is mirroring")
			other.Run(setCutInterval + "0")
		},
		check: explains("mirror-recovery-point", "the source takes no cuts"),
		cure:  func(observer) { other.Run(setCutInterval + "200") },
	}})
}
