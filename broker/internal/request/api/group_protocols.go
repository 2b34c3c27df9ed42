package api

import (
	"slices"
	"sync/atomic"

	"weir/config"
	"weir/controller"
)

// groupProtocols knows which protocols of groups the settings of a broker enable beside classic.
// Each heartbeat asks for that, so the list in the settings is parsed once. The zero value is ready
// for use.
type groupProtocols struct {
	parsed atomic.Pointer[enabledProtocols]
}

type enabledProtocols struct {
	from              *config.Static
	consumer, streams bool
}

func (p *groupProtocols) enabled(settings *config.Static) *enabledProtocols {
	if e := p.parsed.Load(); e != nil && e.from == settings {
		return e
	}
	names := settings.List("group.coordinator.rebalance.protocols")
	e := &enabledProtocols{settings, slices.Contains(names, "consumer"),
		slices.Contains(names, "streams")}
	p.parsed.Store(e)
	return e
}

// servesConsumers reports whether consumer groups (KIP-848) are enabled.
func (s *Server) servesConsumers() bool {
	return s.Image().Feature("group.version") >= 1 && s.protocols.enabled(s.Config).consumer
}

// servesStreams reports whether streams groups are enabled.
func (s *Server) servesStreams() bool {
	return s.Image().Feature(controller.StreamsVersion) >= 1 && s.protocols.enabled(s.Config).streams
}
