package mover

// The commands that package api serves for balancing.
const (
	// StatusCommand returns the Status of the controller's balancer.
	StatusCommand = "balance.status"
	// SubmitCommand gives the controller an Intent, and returns the Status.
	SubmitCommand = "balance.submit"
)
