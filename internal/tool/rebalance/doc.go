// Package rebalance implements the commands that move replicas: rebalance, decommission and protect.
// The web UI shares their plans.
package rebalance
