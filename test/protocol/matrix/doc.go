// Package matrix compares groups and their offsets with those of Kafka 4.4.0, in generated cases.
//
// A matrix crosses states of a group with actions, and each action with the versions of its
// request. A case brings a new group into the state, and performs the action. Its outcome has
// three parts: the response, the group's description and offsets, and the description once all
// members have reacted as clients do. Outcomes count partitions and omit epochs, since a
// coordinator is free to choose both.
//
// Kafka's outcomes are in testdata/recorded. A line there holds from its version on, until the
// next line of the same state and action. An outcome that differs fails the test, unless
// differences_test.go gives its reason.
//
// An ordinary run performs every action in every state, at one version that the seed selects.
// make test-release uses all listed versions, and checks that another Kafka repeats the recording.
// BARNABAS_MATRIX, a regular expression, selects cases by name instead:
//
//	BARNABAS_MATRIX='^offsets only / OffsetCommit' go test ./test/protocol/matrix
//	BARNABAS_RECORD=1 go test -tags interop ./test/protocol/matrix   # after a change of the cases
package matrix
