// Package clients keeps a broker's table of present and recent clients, for barnabas clients.
//
// A client is the connections that share a principal, a client id and an address. Package server
// attaches each connection to its [Client] and counts the traffic, and the handlers add what they
// reject. Time comes in as an argument, and the package has no goroutine.
//
// Table.mu guards the set of clients and their connections. A request takes only Client.mu, which
// guards one client's counters and may be taken under Table.mu.
//
// [Topics] notes who writes and reads each topic, for clients --topic and --unused-topics. Its entries
// outlast their Client, and end with the topic's last replica on this broker. Topics.mu guards the set of
// topics, and topicUsers.mu the additions and removals of one topic's entries. They are never held together.
//
// Invariants:
//  1. Memory is bounded: an entry for each connection, and a fixed number of recent ones, each
//     with strings of a limited length. Unauthenticated clients displace only each other.
//  2. A report names, and is selected by, only resources that its caller may describe.
//  3. A failed login names only a user that exists, since people type passwords there.
//  4. Metrics get totals, and none of a client's strings.
//  5. A topic's last write and read are kept apart from its entries, which are bounded. A full table so
//     never makes a topic seem unused.
//  6. A report of topics takes no lock, and neither does noting a client that has an entry.
//  7. A caller that is confined to its team gets its own principal's clients, and of the others only what they
//     do on the team's topics and groups. Such a client is named only if its own session is an insider.
package clients
