package survey

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"barnabas/internal/protocol/problem"
)

// The forecasts of package history. Unlike other problems, they name a topic beside their resource. The cause
// has it as `topic "NAME"`, by which a broker hides it and the remedy from a caller who may not describe it.
var (
	DiskFilling = problem.Define(problem.Definition{
		Code: "disk-filling", Severity: problem.Warning,
		Meaning: "The logs in a directory [keep growing](forecasts.md#disks), and their retention will not stop them before the disk is full.",
		Remedy:  "Add space, stop the producer of the topic that it names, or limit that topic with the printed command.",
		Runbook: "docs/recover/full-disk.md#before-the-disk-is-full",
	})
	GroupStalled = problem.Define(problem.Definition{
		Code: "group-stalled", Severity: problem.Warning,
		Meaning: "Records have waited for ten minutes, in which [a group](forecasts.md#groups) has committed no progress in their partition. " +
			"It has members, or once had them for six hours without a break. `status --strict` ignores it.",
		Remedy:  "`barnabas why --group` names the cause. Start or repair the consumers, or delete the group of an application that is gone.",
		Runbook: "docs/recover/group-behind.md",
	})
	GroupNearRetention = problem.Define(problem.Definition{
		Code: "group-near-retention", Severity: problem.Warning,
		Meaning: "The oldest unread record of [a group](forecasts.md#groups) has used three quarters of the topic's `retention.ms` or `retention.bytes`. " +
			"`status --strict` ignores it.",
		Remedy:  "Raise the retention with the printed command, and start or add consumers.",
		Runbook: "docs/recover/group-behind.md",
	})
	GroupLostRecords = problem.Define(problem.Definition{
		Code: "group-lost-records", Severity: problem.Warning,
		Meaning: "Records were deleted before a group had [read them](forecasts.md#lost-records). `status --strict` ignores it.",
		Remedy: "Restore the records from a backup if the application needs them, and keep the group from losing more. " +
			"The warning ends 24 hours after the last loss, with `barnabas acknowledge-loss --group`, or when the group is deleted.",
		Runbook: "docs/recover/group-behind.md",
	})
)

// FailsStrict reports whether status --strict counts a finding. It ignores the forecasts of groups,
// so that no deployment fails for another team's consumer.
func (f Finding) FailsStrict() bool {
	return f.Code != GroupStalled.Code && f.Code != GroupNearRetention.Code && f.Code != GroupLostRecords.Code
}

// IsPrintable reports whether a name reaches a terminal, and comes back from it, unchanged.
func IsPrintable(name string) bool {
	return utf8.ValidString(name) && !strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) })
}
