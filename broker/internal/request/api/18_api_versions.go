package api

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
)

// ApiVersions (18), v0-5. Answered by this broker, before authentication too.
//
// Versions: 1 throttle time · 3 flexible, the client's software (KIP-511), features (KIP-584) · 4
// features from level 0 · 5 whom the client means to talk to (KIP-1242).
// Needs: nothing.
// Differs from Kafka: The response lists only the API keys and features that this broker supports.
// Clients that send version 0 to 2 see the old versions of all keys that Kafka 3.9 serves.
//
// The response omits weir.security.version, which other nodes learn from the registrations of
// brokers and from the quorum.

// apiVersionsMax is the latest version. Later versions are answered with version 0 (KIP-511).
const apiVersionsMax = 5

func apiVersions(s *Server, c *Call, q *kmsg.ApiVersionsRequest) (Response, error) {
	v := c.Header.Version
	most := int16(apiVersionsMax)
	if s.Release != nil && !c.Session.OnController {
		_, most, _ = s.Release.Versions(int16(kmsg.ApiVersions))
	}
	switch {
	case v < 0 || v > most:
		resp := kmsg.NewPtrApiVersionsResponse()
		resp.ErrorCode = int16(protocol.UnsupportedVersion)
		resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{
			ApiKey:     int16(kmsg.ApiVersions),
			MaxVersion: most,
		}}
		return resp, nil
	case v >= 3 && !(softwareWord(q.ClientSoftwareName) && softwareWord(q.ClientSoftwareVersion)):
		return versionsError(q, protocol.InvalidRequest), nil
	case v >= 5 && (q.ClusterID == nil) != (q.NodeID == -1):
		return versionsError(q, protocol.InvalidRequest), nil
	case v >= 5 && q.ClusterID != nil && (*q.ClusterID != s.ClusterID || q.NodeID != s.NodeID):
		// The address now belongs to another node, so the client must return to its bootstrap
		// servers.
		return versionsError(q, protocol.RebootstrapRequired), nil
	}
	c.Session.usedVersion0 = v == 0
	if v >= 3 {
		c.Session.SoftwareName = strings.Clone(q.ClientSoftwareName)
		c.Session.SoftwareVersion = strings.Clone(q.ClientSoftwareVersion)
	}
	if s.Release != nil && !c.Session.OnController {
		return emulatedVersions(s.Release, v), nil
	}
	kept := s.versions.get(s.Image(), v, c.Session.OnController, s.Telemetry.Wanted())
	if c.Quota != nil { // a copy, because the throttle time of this client may be added
		own := *kept.ApiVersionsResponse
		return &own, nil
	}
	return kept, nil
}

func versionsError(q *kmsg.ApiVersionsRequest, code protocol.Code) Response {
	resp := q.ResponseKind().(*kmsg.ApiVersionsResponse)
	resp.ErrorCode = int16(code)
	return resp
}

// softwareWord reports whether a word matches Kafka's [a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?,
// which keeps it valid in metric names.
func softwareWord(w string) bool {
	for i := 0; i < len(w); i++ {
		switch c := w[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		case (c == '-' || c == '.') && i > 0 && i < len(w)-1:
		default:
			return false
		}
	}
	return w != ""
}

// encodedVersions is an ApiVersions response with an encoded body. All clients get the same one
// until the metadata changes.
type encodedVersions struct {
	*kmsg.ApiVersionsResponse
	epoch    int64
	measures bool // whether clients should push metrics
	body     []byte
}

// AppendTo appends the body.
func (e *encodedVersions) AppendTo(dst []byte) []byte { return append(dst, e.body...) }

// versionsCache holds one response for each kind of listener and version, because every connection
// starts with this request. The zero value is empty.
type versionsCache struct {
	kept [2][apiVersionsMax + 1]atomic.Pointer[encodedVersions]
}

func (k *versionsCache) get(
	img *controller.Image, version int16, onController, measures bool,
) *encodedVersions {
	_, epoch := img.Features()
	at := &k.kept[0][version]
	if onController {
		at = &k.kept[1][version]
	}
	if e := at.Load(); e != nil && e.epoch == epoch && e.measures == measures {
		return e
	}
	resp := versionsResponse(img, version, onController, measures)
	e := &encodedVersions{
		ApiVersionsResponse: resp,
		epoch:               epoch,
		measures:            measures,
		body:                resp.AppendTo(nil),
	}
	at.Store(e)
	return e
}

// forTelemetry reports whether a key is for clients that push metrics. The response lists such keys
// only if there are subscriptions, so that clients do not ask for subscriptions unnecessarily.
func forTelemetry(key int16) bool {
	return key == int16(kmsg.GetTelemetrySubscriptions) || key == int16(kmsg.PushTelemetry)
}

func versionsResponse(
	img *controller.Image, version int16, onController, measures bool,
) *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.Version = version
	for _, e := range tableEntries.entries() {
		if e == nil || !e.Served(onController) || !measures && forTelemetry(e.Key) {
			continue
		}
		least := e.API.Min
		if version < 3 && !onController { // an old client
			least = e.API.OldMin()
		}
		addKey(resp, e.API.Key, least, e.API.Max)
	}
	for _, f := range controller.SupportedFeatures {
		if !controller.IsOnDemand(f.Name) {
			addSupportedFeature(resp, f.Name, f.Min, f.Max)
		}
	}
	var levels map[string]int16
	levels, resp.FinalizedFeaturesEpoch = img.Features()
	for name, level := range levels {
		if controller.IsOnDemand(name) || level == 0 {
			continue // a feature at level 0 is not finalized
		}
		addFinalizedFeature(resp, name, level)
	}
	slices.SortFunc(resp.FinalizedFeatures, func(a, b kmsg.ApiVersionsResponseFinalizedFeature) int {
		return strings.Compare(a.Name, b.Name)
	})
	return resp
}

func addKey(resp *kmsg.ApiVersionsResponse, key, least, most int16) {
	k := kmsg.NewApiVersionsResponseApiKey()
	k.ApiKey = key
	k.MinVersion = least
	k.MaxVersion = most
	resp.ApiKeys = append(resp.ApiKeys, k)
}

// addSupportedFeature adds a feature, unless the client cannot read it: older Java clients fail to
// parse a minimum of 0.
func addSupportedFeature(resp *kmsg.ApiVersionsResponse, name string, least, most int16) {
	if least == 0 && resp.Version < 4 {
		return
	}
	f := kmsg.NewApiVersionsResponseSupportedFeature()
	f.Name = name
	f.MinVersion = least
	f.MaxVersion = most
	resp.SupportedFeatures = append(resp.SupportedFeatures, f)
}

func addFinalizedFeature(resp *kmsg.ApiVersionsResponse, name string, level int16) {
	f := kmsg.NewApiVersionsResponseFinalizedFeature()
	f.Name = name
	f.MinVersionLevel = level
	f.MaxVersionLevel = level
	resp.FinalizedFeatures = append(resp.FinalizedFeatures, f)
}
