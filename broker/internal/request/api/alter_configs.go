package api

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// alteration is one resource of AlterConfigs or IncrementalAlterConfigs, with its result.
type alteration struct {
	resourceType int8
	name         string
	keys         []string
	nulls        []string // keys without a value, although they need one
	code         protocol.Code
	message      string
	done         bool // the result is final without the controller
	// settings are the new settings of this broker, or nil for other resources
	settings *config.Layers
}

func (a *alteration) refuse(code protocol.Code, message string) {
	a.code = code
	a.message = message
	a.done = true
}

// checkShapes sets errors for repeated resources, repeated keys and missing values.
func checkShapes(all []*alteration) {
	seen := make(map[controller.Resource]int, len(all))
	for _, a := range all {
		seen[controller.Resource{Type: a.resourceType, Name: a.name}]++
	}
	for _, a := range all {
		keys := make(map[string]bool, len(a.keys))
		for _, k := range a.keys {
			keys[k] = true
		}
		switch {
		case seen[controller.Resource{Type: a.resourceType, Name: a.name}] > 1:
			a.refuse(protocol.InvalidRequest, "Each resource must appear at most once.")
		case len(keys) < len(a.keys):
			a.refuse(protocol.InvalidRequest, "Error due to duplicate config keys")
		case len(a.nulls) > 0:
			a.refuse(protocol.InvalidRequest,
				"Null value not supported for : "+strings.Join(a.nulls, ", "))
		}
	}
}

// checkTarget sets an error for the settings of other brokers, for which this broker is not
// responsible. A broker checks its own settings. On a controller listener, the controller checks
// the settings of all brokers. The controller also decides about all other resources.
//
// checkTarget also checks the permission for a broker's settings, because the following checks
// would reveal these settings and read files (CVE-2026-112375).
func (s *Server) checkTarget(who *Session, a *alteration) {
	switch a.resourceType {
	case controller.TopicConfig, controller.ClientMetricsConfig, controller.GroupConfig:
	case controller.BrokerConfig:
		if !s.mayCluster(who, acl.AlterConfigs) {
			a.refuse(protocol.ClusterAuthorizationFailed, "")
			return
		}
		if a.name == "" {
			return
		}
		if id, err := strconv.ParseInt(a.name, 10, 32); err != nil {
			a.refuse(protocol.InvalidRequest, "Node id must be an integer, but it is: "+a.name)
		} else if int32(id) != s.NodeID && !who.OnController {
			a.refuse(protocol.InvalidRequest,
				fmt.Sprintf("Unexpected broker id, expected %d, but received %s", s.NodeID, a.name))
		}
	default:
		if who.OnController { // Kafka's controllers use another code than its brokers
			a.refuse(protocol.UnsupportedVersion,
				fmt.Sprintf("Unknown resource type %d.", a.resourceType))
			return
		}
		a.refuse(protocol.InvalidRequest, fmt.Sprintf("Unknown resource type %d", a.resourceType))
	}
}

// checkBroker validates the new dynamic settings of a broker.
func (s *Server) checkBroker(who *Session, img *controller.Image, a *alteration, set map[string]string) {
	now := s.layers(img)
	other := a.name != "" && a.name != strconv.Itoa(int(s.NodeID))
	if other { // this node does not know the static settings of that broker
		now.Static = nil
	}
	l, checked := now, now
	current := config.WithoutLegacyBroker(set, img.Config(a.resourceType, a.name), a.name == "")
	if a.name == "" {
		l.Cluster, checked.Cluster = set, current
	} else {
		l.Broker, checked.Broker = set, current
	}
	var err error
	if other {
		err = checked.CheckBrokerValues(false)
	} else if err = checked.CheckBrokerSet(a.name == ""); err == nil {
		err = l.CheckBrokerSteps(&now)
	}
	if err != nil {
		a.refuse(protocol.InvalidRequest, err.Error())
		return
	}
	if !other {
		a.settings = &l
	}
	if who.OnController && !slices.Equal(l.List(config.CordonedLogDirs),
		now.List(config.CordonedLogDirs)) {
		checkUncordoning(img, a, set)
	}
}

// checkUncordoning returns an error if a change on a controller listener adds directories to a
// broker's cordoned.log.dirs. A controller does not know the directories of the broker, so it can
// only remove items.
func checkUncordoning(img *controller.Image, a *alteration, set map[string]string) {
	old := config.SplitList(img.Config(a.resourceType, a.name)[config.CordonedLogDirs])
	for _, dir := range config.SplitList(set[config.CordonedLogDirs]) {
		if !slices.Contains(old, dir) {
			a.refuse(protocol.InvalidConfig, "When updating cordoned.log.dirs via controllers,  "+
				"the new value must be a subset of the current configuration value.")
			return
		}
	}
}

// applyIncrements applies incremental changes to a broker's dynamic settings.
func applyIncrements(
	a *alteration, set map[string]string,
	changes []kmsg.IncrementalAlterConfigsRequestResourceConfig,
) map[string]string {
	set = maps.Clone(set)
	if set == nil {
		set = make(map[string]string)
	}
	for i := range changes {
		if c := &changes[i]; c.Op < kmsg.IncrementalAlterConfigOpSet ||
			c.Op > kmsg.IncrementalAlterConfigOpSubtract {
			a.refuse(protocol.InvalidRequest, fmt.Sprintf("Unknown operations type %d", c.Op))
			return nil
		}
	}
	for i := range changes {
		c := &changes[i]
		switch c.Op {
		case kmsg.IncrementalAlterConfigOpSet:
			set[c.Name] = *c.Value
		case kmsg.IncrementalAlterConfigOpDelete:
			delete(set, c.Name)
		default:
			edit := config.Append
			if c.Op == kmsg.IncrementalAlterConfigOpSubtract {
				edit = config.Subtract
			}
			old, ok := set[c.Name]
			value, err := edit(config.BrokerScope, c.Name, old, ok, *c.Value)
			if err != nil {
				a.refuse(protocol.InvalidConfig, err.Error())
				return nil
			}
			set[c.Name] = value
		}
	}
	return set
}

// alteredResource is a resource in the response to AlterConfigs. IncrementalAlterConfigs has the
// same fields.
type alteredResource = kmsg.AlterConfigsResponseResource

// alterResources checks the permissions for the alterations of a request, sends the valid ones to
// the controller, and returns the response. newRequest makes the request for the controller,
// resourcesOf returns the resources in its response, and respond makes the response for the client.
func (s *Server) alterResources(
	who *Session, all []*alteration, newRequest func() kmsg.Request,
	resourcesOf func(kmsg.Response) []alteredResource, respond func([]alteredResource) Response,
) Response {
	answer := func() Response {
		out := make([]alteredResource, 0, len(all))
		for _, a := range all {
			r := kmsg.NewAlterConfigsResponseResource()
			r.ResourceType = kmsg.ConfigResourceType(a.resourceType)
			r.ResourceName = a.name
			r.ErrorCode = int16(a.code)
			r.ErrorMessage = text(a.message)
			out = append(out, r)
		}
		return respond(out)
	}
	if s.authorizeAlterations(who, all) == 0 {
		return answer()
	}
	req := newRequest()
	return respondLater(s.Log, func() Response {
		resp, err := submit[kmsg.Response](s.Controller, s.forwardTimeout(), req)
		var got []alteredResource
		if err == nil {
			got = resourcesOf(resp)
		}
		storeOutcome(all, s.submitErrorCode(err), got)
		return answer()
	})
}

// undecided returns the resources of a request that the controller has to alter.
func undecided[R any](all []*alteration, resources []R) []R {
	out := make([]R, 0, len(all)) // at once, because a request may name 100,000 resources
	for i, a := range all {
		if !a.done {
			out = append(out, resources[i])
		}
	}
	return out
}

// authorizeAlterations sets errors for alterations that the client may not make, and for those that
// the listeners cannot use. It returns the number of remaining alterations. As in Kafka, this comes
// after the checks of form, because the order decides which error a client gets. checkTarget has
// already checked the permission for settings of brokers.
func (s *Server) authorizeAlterations(who *Session, all []*alteration) (left int) {
	for _, a := range all {
		if a.done {
			continue
		}
		code, message := s.mayConfigure(who, acl.AlterConfigs, a.resourceType, a.name)
		if code != protocol.None {
			a.refuse(code, message)
			continue
		}
		// This reads files, so it is only for clients that may change the settings.
		if a.settings != nil && s.CheckListeners != nil {
			if err := s.CheckListeners(a.settings); err != nil {
				a.refuse(protocol.InvalidRequest, err.Error())
				continue
			}
		}
		left++
	}
	return left
}

// storeOutcome sets the results of the alterations that the controller decided about. A code is the
// result of all of them.
func storeOutcome(all []*alteration, code protocol.Code, resources []alteredResource) {
	outcomes := make(map[controller.Resource]*alteredResource, len(resources))
	for i := range resources {
		r := &resources[i]
		outcomes[controller.Resource{Type: int8(r.ResourceType), Name: r.ResourceName}] = r
	}
	for _, a := range all {
		if a.done {
			continue
		}
		o := outcomes[controller.Resource{Type: a.resourceType, Name: a.name}]
		switch {
		case code != protocol.None:
			a.code = code
		case o == nil:
			a.code = protocol.UnknownServerError
		default:
			a.code = protocol.Code(o.ErrorCode)
			if o.ErrorMessage != nil {
				a.message = *o.ErrorMessage
			}
		}
	}
}

// layers returns the sources of this broker's settings.
func (s *Server) layers(img *controller.Image) config.Layers { return img.Layers(s.Config, s.NodeID) }
