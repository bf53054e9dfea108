// Package plan makes the decisions of a link: which group offsets, ACLs and topic configs it writes,
// which cut becomes its recovery point, and where it truncates. It has no I/O, clock or lock. Package
// mirror supplies the inputs and applies the results, and its comment has the numbered invariants.
// Applying a result and deciding again changes nothing more.
//
// # Offsets
//
// An offset of the source is safe once everything that was written there before it has been copied
// (invariant 9). An offset in this cluster is of one of four kinds, which are the values of group.Origin:
//
//	kind         committed by                      a safe offset        a failover without a safe offset
//	own          a consumer here                   replaces it if that  keeps it
//	                                               offset is higher
//	copied       the link, from a safe offset      replaces it          keeps it, unless it is below the log start
//	provisional  the link, at the log start,       replaces it          moves it to the log start,
//	             while no offset is safe                                and names the group
//	replaceable  a consumer here, before the       replaces it          keeps it, unless the link has set
//	             topic followed its source again                        records aside
//
// Once a link has set records aside, a replaceable offset may stand for work whose results are gone. A failover
// then moves it to the log start if the source has the group. Package compare names all that remain.
//
// A share group cannot store a kind. Its offsets count as replaceable while their topic has
// state.TopicNode.ReplaceableShares, and otherwise their kind is inferred from their value.
package plan
