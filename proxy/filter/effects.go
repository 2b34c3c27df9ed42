package filter

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/internal/apis"
)

// DenyEffects returns hooks that deny each request with any of some effects, as a whole. They decode
// a request only if its API key does not decide.
func DenyEffects(denied apis.Effect, why string) (hooks []Hook) {
	denial := Refuse(protocol.ClusterAuthorizationFailed, why)
	for _, key := range apis.KeysThat(denied) {
		h := Hook{Key: key}
		if apis.Lookup(key).Does.Has(denied) {
			h.Before = func(*Exchange) error { return denial }
		} else {
			h.Request = func(_ *Exchange, req kmsg.Request) (kmsg.Response, error) {
				if apis.EffectsOf(req).Has(denied) {
					return nil, denial
				}
				return nil, nil
			}
		}
		hooks = append(hooks, h)
	}
	return hooks
}
