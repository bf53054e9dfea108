package znode

import "strconv"

// Stopping has an empty ephemeral child for each broker that waits to shut down, or is doing so.
const Stopping = "/barnabas_stopping"

// StoppingPath is a broker's child of [Stopping].
func StoppingPath(id int32) string { return Stopping + "/" + strconv.Itoa(int(id)) }
