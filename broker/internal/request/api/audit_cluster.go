package api

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/internal/report/scrub"
	"weir/security/acl"
)

func clusterTarget(part string) target {
	return target{kind: "Cluster", name: acl.ClusterName, part: part}
}

func nodeTarget(id int32) target { return target{kind: "Node", name: strconv.Itoa(int(id))} }

// defaultEntity stands for the name of a default config or quota, as in Kafka's tools.
const defaultEntity = "<default>"

var configKinds = map[int8]string{
	controller.TopicConfig: "Topic", controller.GroupConfig: "Group", controller.BrokerConfig: "Broker",
	controller.BrokerLoggerConfig: "BrokerLogger", controller.ClientMetricsConfig: "ClientMetrics",
}

func configTarget(kind kmsg.ConfigResourceType, name string) target {
	return target{kind: cmp.Or(configKinds[int8(kind)], "Unknown"), name: cmp.Or(name, defaultEntity)}
}

func auditAlterConfigs(x *changes, q *kmsg.AlterConfigsRequest) func(*kmsg.AlterConfigsResponse) {
	for _, res := range q.Resources {
		at := configTarget(res.ResourceType, res.ResourceName)
		x.add(at, "")
		for _, c := range res.Configs {
			x.add(at, "set=%s", c.Name)
		}
	}
	return func(r *kmsg.AlterConfigsResponse) {
		for _, res := range r.Resources {
			x.settle(configTarget(res.ResourceType, res.ResourceName), res.ErrorCode)
		}
	}
}

func auditIncrementalConfigs(x *changes, q *kmsg.IncrementalAlterConfigsRequest) func(*kmsg.IncrementalAlterConfigsResponse) {
	for _, res := range q.Resources {
		at := configTarget(res.ResourceType, res.ResourceName)
		for _, c := range res.Configs {
			x.add(at, "%s=%s", strings.ToLower(c.Op.String()), c.Name)
		}
	}
	return func(r *kmsg.IncrementalAlterConfigsResponse) {
		for _, res := range r.Resources {
			x.settle(configTarget(res.ResourceType, res.ResourceName), res.ErrorCode)
		}
	}
}

func quotaTarget[E kmsg.AlterClientQuotasRequestEntryEntity | kmsg.AlterClientQuotasResponseEntryEntity](entity []E) target {
	parts := map[string]string{} // the last one of a type counts
	for i := range entity {
		e := kmsg.AlterClientQuotasRequestEntryEntity(entity[i])
		parts[e.Type] = e.Type + "=" + textOr(e.Name, defaultEntity)
	}
	return target{kind: "Quota", name: strings.Join(slices.Sorted(maps.Values(parts)), ",")}
}

func auditQuotas(x *changes, q *kmsg.AlterClientQuotasRequest) func(*kmsg.AlterClientQuotasResponse) {
	for _, e := range q.Entries {
		at := quotaTarget(e.Entity)
		if c := x.targets[at]; c != nil { // as in Kafka, the first entry applies although both fail
			c.isAmbiguous = true
		}
		for _, op := range e.Ops {
			if op.Remove {
				x.add(at, "delete=%s", op.Key)
			} else {
				x.add(at, "%s=%.16g", op.Key, op.Value)
			}
		}
	}
	return func(r *kmsg.AlterClientQuotasResponse) {
		for _, e := range r.Entries {
			x.settle(quotaTarget(e.Entity), e.ErrorCode)
		}
	}
}

func auditFeatures(x *changes, q *kmsg.UpdateFeaturesRequest) func(*kmsg.UpdateFeaturesResponse) {
	for _, f := range q.FeatureUpdates {
		x.add(target{kind: "Feature", name: f.Feature}, "level=%d", f.MaxVersionLevel)
	}
	return func(r *kmsg.UpdateFeaturesResponse) {
		x.code = r.ErrorCode
		for _, f := range r.Results {
			x.settle(target{kind: "Feature", name: f.Feature}, cmp.Or(f.ErrorCode, r.ErrorCode))
		}
	}
}

func startsScrub(_ *Server, c *Call) bool {
	start, ok := scrub.ParseRequest(c.Body.(*kmsg.DescribeLogDirsRequest))
	return ok && start
}

func auditScrub(x *changes, _ *kmsg.DescribeLogDirsRequest) func(*kmsg.DescribeLogDirsResponse) {
	x.event.Operation = "StartScrub"
	x.add(nodeTarget(x.s.NodeID), "")
	return func(r *kmsg.DescribeLogDirsResponse) { x.code = r.ErrorCode }
}

func auditUnregisterBroker(x *changes, q *kmsg.UnregisterBrokerRequest) func(*kmsg.UnregisterBrokerResponse) {
	x.add(nodeTarget(q.BrokerID), "")
	return func(r *kmsg.UnregisterBrokerResponse) { x.code = r.ErrorCode }
}

func auditUnregisterController(x *changes, q *kmsg.UnregisterControllerRequest) func(*kmsg.UnregisterControllerResponse) {
	x.add(nodeTarget(q.ControllerID), "")
	return func(r *kmsg.UnregisterControllerResponse) { x.code = r.ErrorCode }
}

func auditAddVoter(x *changes, q *kmsg.AddRaftVoterRequest) func(*kmsg.AddRaftVoterResponse) {
	x.add(nodeTarget(q.VoterID), "")
	return func(r *kmsg.AddRaftVoterResponse) { x.code = r.ErrorCode }
}

func auditRemoveVoter(x *changes, q *kmsg.RemoveRaftVoterRequest) func(*kmsg.RemoveRaftVoterResponse) {
	x.add(nodeTarget(q.VoterID), "")
	return func(r *kmsg.RemoveRaftVoterResponse) { x.code = r.ErrorCode }
}
