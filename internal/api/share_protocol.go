package api

import "barnabas/internal/protocol/wire"

// IsShareAPI reports whether an API is served only while share groups are enabled.
func IsShareAPI(key int16) bool {
	return key >= 76 && key <= 79 || key >= 83 && key <= 87 || key >= 90 && key <= 92
}

// shareProtocol is consumerProtocol for the requests that write a share group's records.
func (b *Broker) shareProtocol(joins bool) wire.Code {
	if !b.Config.Load().Shares() {
		return wire.UnsupportedVersion
	}
	return b.onlyBarnabas(joins)
}
