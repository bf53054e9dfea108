// Package events asks every broker for its history, and turns the responses into one [Event] for each
// cause, with a sentence that a person can read. The commands events, status and why call it, and the web UI.
//
// A broker's response has records, which are what that broker saw. They pass these steps:
//
//	fetch.go     asks the brokers, and names those that are missing
//	figures.go   sums their figures, in which jumps.go finds more records
//	merge.go     joins the records that several brokers have of one thing
//	outages.go   makes one event of a node's fault, with its consequences
//	describe.go  writes the sentences, and changes.go those of audited actions
//	condense.go  joins repeats, for a list that a person reads
//
// Only a [Follower] has state. The goroutines of a call end with its context or its client.
//
// Invariants:
//
//  1. No step needs a controller or a quorum.
//  2. A broker whose part is missing or short is named in [History.Gaps].
//  3. A sentence is one line without control characters, although clients choose the names in it.
//  4. A consequence is folded only under a fault that can explain its beginning and its end.
package events
