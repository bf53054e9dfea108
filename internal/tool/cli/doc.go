// Package cli is what all commands share: their definition, the option parser,
// help, completion, output, error messages, and the options by which they reach
// brokers and ZooKeeper. It implements no command and keeps no state between calls.
package cli
