package controller

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/protocol"
)

// configChange is one requested change of a setting.
type configChange struct {
	name  string
	op    kmsg.IncrementalAlterConfigOp
	value *string
}

// configEdit holds the requested changes of one resource.
type configEdit struct {
	resource Resource
	replace  bool // AlterConfigs: settings that the request does not name are removed
	changes  []configChange
}

// incrementalAlterConfigs handles IncrementalAlterConfigs (KIP-339).
func (c *Controller) incrementalAlterConfigs(
	in Input, q *kmsg.IncrementalAlterConfigsRequest,
) (kmsg.Response, []Record) {
	response := q.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
	edits := make([]configEdit, len(q.Resources))
	for i := range q.Resources {
		edit := &edits[i]
		edit.resource = Resource{int8(q.Resources[i].ResourceType), clone(q.Resources[i].ResourceName)}
		for _, config := range q.Resources[i].Configs {
			change := configChange{clone(config.Name), config.Op, cloneNullable(config.Value)}
			edit.changes = append(edit.changes, change)
		}
	}
	outcomes, records := c.editConfigs(in, edits)
	if slices.ContainsFunc(edits, configEdit.unknownChange) {
		outcomes = slices.Repeat([]outcome{{code: protocol.UnknownServerError}}, len(edits))
		records = nil
	}
	response.Resources = make([]kmsg.IncrementalAlterConfigsResponseResource, 0, len(outcomes))
	for i, o := range outcomes {
		a := kmsg.NewIncrementalAlterConfigsResponseResource()
		a.ErrorCode = int16(o.code)
		a.ErrorMessage = o.messageOrNil()
		a.ResourceType = q.Resources[i].ResourceType
		a.ResourceName = edits[i].resource.Name
		response.Resources = append(response.Resources, a)
	}
	if q.ValidateOnly {
		return response, nil
	}
	return response, records
}

// alterConfigs handles AlterConfigs, which removes every setting that the request does not name.
func (c *Controller) alterConfigs(in Input, q *kmsg.AlterConfigsRequest) (kmsg.Response, []Record) {
	r := q.ResponseKind().(*kmsg.AlterConfigsResponse)
	edits := make([]configEdit, len(q.Resources))
	for i := range q.Resources {
		edit := &edits[i]
		edit.resource = Resource{int8(q.Resources[i].ResourceType), clone(q.Resources[i].ResourceName)}
		edit.replace = true
		for _, config := range q.Resources[i].Configs {
			edit.changes = append(edit.changes, configChange{
				clone(config.Name), kmsg.IncrementalAlterConfigOpSet, cloneNullable(config.Value),
			})
		}
	}
	outcomes, records := c.editConfigs(in, edits)
	r.Resources = make([]kmsg.AlterConfigsResponseResource, 0, len(outcomes))
	for i, outcome := range outcomes {
		a := kmsg.NewAlterConfigsResponseResource()
		a.ErrorCode = int16(outcome.code)
		a.ErrorMessage = outcome.messageOrNil()
		a.ResourceType = q.Resources[i].ResourceType
		a.ResourceName = edits[i].resource.Name
		r.Resources = append(r.Resources, a)
	}
	if q.ValidateOnly {
		return r, nil
	}
	return r, records
}

func cloneNullable(s *string) *string {
	if s == nil {
		return nil
	}
	v := clone(*s)
	return &v
}

// editConfigs decides each resource of a request on its own. The changes of all that succeed form
// one batch.
func (c *Controller) editConfigs(
	in Input, edits []configEdit,
) (outcomes []outcome, records []Record) {
	count := make(map[Resource]int, len(edits))
	for i := range edits {
		count[edits[i].resource]++
	}
	outcomes = make([]outcome, len(edits))
	for i := range edits {
		if count[edits[i].resource] > 1 {
			outcomes[i] = outcome{
				protocol.InvalidRequest, "Each resource must appear at most once.",
			}
			continue
		}
		var more []Record
		more, outcomes[i] = c.editResource(in, &edits[i])
		records = append(records, more...)
	}
	if len(records) > MaxRecordsPerUserOp {
		for i := range outcomes {
			outcomes[i] = tooManyRecords
		}
		return outcomes, nil
	}
	return outcomes, append(records, dropELRs(in.Image, records)...)
}

// dropELRs clears the eligible leader replicas of partitions whose min.insync.replicas changes:
// with a lower value, the leader may go on without them. Partitions without a leader keep them.
// Nothing is written to such a partition, so these replicas miss nothing, and one of them can
// become leader. Kafka clears them there too, which can leave no candidate.
func dropELRs(m *Image, changes []Record) []Record {
	if m.Feature(ELRVersion) == 0 {
		return nil
	}
	changed := map[string]bool{} // by topic; "" stands for all topics that do not set it themselves
	for _, rec := range changes {
		if r, ok := rec.(*ConfigRecord); ok && r.Name == minISRSetting {
			changed[r.ResourceName] = true
		}
	}
	if len(changed) == 0 {
		return nil
	}
	var records []Record
	for t := range m.Topics() {
		if _, own := m.Config(TopicConfig, t.Name)[minISRSetting]; !changed[t.Name] &&
			(own || !changed[""]) {
			continue
		}
		for id, p := range t.Partitions {
			if len(p.ELR) > 0 && len(p.ISR) > 0 {
				records = append(records, &PartitionChangeRecord{PartitionID: int32(id),
					TopicID:             t.ID,
					Leader:              NoLeaderChange,
					LeaderRecoveryState: -1,
					ELR:                 []int32{}})
			}
		}
	}
	return records
}

// checkMinISR keeps min.insync.replicas the same on all brokers while eligible leader replicas are
// enabled.
func checkMinISR(m *Image, records []Record) outcome {
	for _, rec := range records {
		r, ok := rec.(*ConfigRecord)
		switch {
		case !ok || r.ResourceType != BrokerConfig || r.Name != minISRSetting ||
			m.Feature(ELRVersion) == 0:
		case r.ResourceName != "":
			return outcome{
				protocol.InvalidConfig,
				"Broker-level min.insync.replicas cannot be altered while ELR is enabled.",
			}
		case r.Value == nil:
			return outcome{
				protocol.InvalidConfig,
				"Cluster-level min.insync.replicas cannot be removed while ELR is enabled.",
			}
		}
	}
	return outcome{}
}

// checkCordon refuses cordoned.log.dirs until the cluster supports it.
func checkCordon(m *Image, records []Record) outcome {
	for _, rec := range records {
		if r, ok := rec.(*ConfigRecord); ok && r.ResourceType == BrokerConfig &&
			r.Name == config.CordonedLogDirs && !m.Cordons() {
			return outcome{
				protocol.InvalidConfig,
				"The cordoned.log.dirs configuration value cannot be set because it requires " +
					"metadata.version >= 4.3-IV0",
			}
		}
	}
	return outcome{}
}

// editResource returns the records for one resource, or the error for it.
func (c *Controller) editResource(in Input, e *configEdit) ([]Record, outcome) {
	m := in.Image
	if o := e.checkRequest(); o.failed() {
		return nil, o
	}
	set := maps.Clone(m.Config(e.resource.Type, e.resource.Name))
	if set == nil {
		set = map[string]string{}
	}
	var records []Record
	record := func(name string, value *string) {
		records = append(records, newConfigRecord(e.resource, name, value))
	}
	named := map[string]bool{}
	for _, change := range e.changes {
		named[change.name] = true
		old, had := set[change.name]
		value, o := e.newValue(change, old, had)
		if o.failed() {
			return nil, o
		}
		// An old value that is too long can be shortened step by step.
		if o := checkLength(value); o.failed() && len(*value) > len(old) {
			return nil, o
		}
		if isFixed(e.resource.Type, change.name) && (!had || value == nil || *value != old) &&
			!mayAlterFollowing(e.resource, change.name, old, value) {
			return nil, fixedSetting(change.name)
		}
		if value == nil {
			delete(set, change.name)
		} else {
			set[change.name] = *value
		}
		// Record a broker's setting even if its value stays the same: the broker then reloads files
		// that the setting names.
		if same := had == (value != nil) &&
			(value == nil || *value == old); !same || e.resource.Type == BrokerConfig {
			record(change.name, value)
		}
	}
	if _, ok := set[config.FollowedID]; ok && named[config.FollowState] && set[config.FollowState] == "" {
		delete(set, config.FollowedID)
		record(config.FollowedID, nil)
	}
	if e.replace {
		for _, name := range slices.Sorted(maps.Keys(set)) {
			if !named[name] && !isFixed(e.resource.Type, name) {
				delete(set, name)
				record(name, nil)
			}
		}
	}
	if o := checkMinISR(m, records); o.failed() {
		return nil, o
	}
	if o := checkCordon(m, records); o.failed() {
		return nil, o
	}
	if o := c.checkSettings(m, e.resource, set); o.failed() {
		return nil, o
	}
	if o := in.checkExists(e.resource); o.failed() {
		return nil, o
	}
	return records, outcome{}
}

func newConfigRecord(of Resource, name string, value *string) *ConfigRecord {
	return &ConfigRecord{ResourceType: of.Type, ResourceName: of.Name, Name: name, Value: value}
}

// isFixed reports whether only the broker can set a setting.
func isFixed(resourceType int8, name string) bool {
	if resourceType != TopicConfig {
		return false
	}
	s := config.Lookup(config.TopicScope, name)
	return s != nil && s.Fixed
}

// fixedSetting is the error for clients that try to change such a setting.
func fixedSetting(name string) outcome {
	return outcome{protocol.InvalidConfig, "Only the broker can set " + name + "."}
}

// unknownChange reports whether a topic's setting has an operation that Kafka does not know.
// Kafka's controller does not check this, unlike its broker: the whole request fails with
// UNKNOWN_SERVER_ERROR and no message.
func (e configEdit) unknownChange() bool {
	return e.resource.Type == TopicConfig &&
		slices.ContainsFunc(e.changes, func(c configChange) bool {
			return c.op < kmsg.IncrementalAlterConfigOpSet ||
				c.op > kmsg.IncrementalAlterConfigOpSubtract
		})
}

// checkRequest makes the checks that Kafka's broker makes before it forwards the request.
func (e *configEdit) checkRequest() outcome {
	bad := func(why string) outcome { return outcome{protocol.InvalidRequest, why} }
	names := map[string]bool{}
	var null []string
	for _, change := range e.changes {
		if names[change.name] {
			return bad("Error due to duplicate config keys")
		}
		names[change.name] = true
		if change.value == nil && change.op != kmsg.IncrementalAlterConfigOpDelete {
			null = append(null, change.name)
		}
	}
	if len(null) > 0 {
		return bad("Null value not supported for : " + strings.Join(null, ", "))
	}
	switch t := e.resource.Type; t {
	case TopicConfig, BrokerConfig, ClientMetricsConfig, GroupConfig:
	default:
		return bad("Unknown resource type " + strconv.Itoa(int(t)))
	}
	for _, change := range e.changes {
		if change.op < kmsg.IncrementalAlterConfigOpSet ||
			change.op > kmsg.IncrementalAlterConfigOpSubtract {
			return bad("Unknown operations type " + strconv.Itoa(int(change.op)))
		}
	}
	return outcome{}
}

// newValue returns the new value of a setting, or nil to remove it.
func (e *configEdit) newValue(change configChange, old string, had bool) (*string, outcome) {
	switch change.op {
	case kmsg.IncrementalAlterConfigOpSet:
		return change.value, outcome{}
	case kmsg.IncrementalAlterConfigOpDelete:
		return nil, outcome{}
	}
	scope := config.BrokerScope
	switch e.resource.Type {
	case TopicConfig:
		scope = config.TopicScope
	case GroupConfig:
		scope = config.GroupScope
	case ClientMetricsConfig:
		scope = config.ClientMetricsScope
	}
	edit := config.Append
	if change.op == kmsg.IncrementalAlterConfigOpSubtract {
		edit = config.Subtract
	}
	value, err := edit(scope, change.name, old, had, *change.value)
	if err != nil {
		return nil, e.notList(change)
	}
	return &value, outcome{}
}

func (e *configEdit) notList(change configChange) outcome {
	op := "APPEND"
	if change.op == kmsg.IncrementalAlterConfigOpSubtract {
		op = "SUBTRACT"
	}
	if e.resource.Type == BrokerConfig {
		return outcome{
			protocol.InvalidConfig,
			"Config value " + strings.ToLower(op) + " is not allowed for config key: " +
				change.name,
		}
	}
	return outcome{
		protocol.InvalidConfig,
		"Can't " + op + " to key " + change.name + " because its type is not LIST.",
	}
}

// checkSettings validates the complete settings that a resource would have, and its name. Of a
// broker's settings it checks only the values. Whether they fit together depends on the settings
// that the broker was started with, so that broker has checked it.
func (c *Controller) checkSettings(m *Image, r Resource, set map[string]string) outcome {
	if r.Type == TopicConfig {
		if r.Name == "" {
			return outcome{protocol.InvalidRequest, "Default topic resources are not allowed."}
		}
		if o := checkTopicName(r.Name); o.failed() {
			return o
		}
		stored := m.Config(r.Type, r.Name)
		l := c.topicLayers(m, withoutLegacy(set, stored))
		if o := settingOutcome(l.CheckTopicSet()); o.failed() {
			return o
		}
		return settingOutcome(l.CheckTieredChange(stored))
	}
	l := c.topicLayers(m, nil)
	if r.Type == GroupConfig {
		if r.Name == "" {
			return outcome{protocol.InvalidRequest, "Default group resources are not allowed."}
		}
		l.Group = set
		return settingOutcome(l.CheckGroupSet())
	}
	if r.Type == ClientMetricsConfig {
		if r.Name == "" {
			return outcome{protocol.InvalidRequest, "Subscription name can't be empty"}
		}
		return settingOutcome(config.CheckClientMetricsSet(set, isPattern))
	}
	set = config.WithoutLegacyBroker(set, m.Config(r.Type, r.Name), r.Name == "")
	if r.Name == "" {
		l.Cluster = set
		l.Broker = nil
		return settingOutcome(l.CheckBrokerValues(true))
	}
	if id, err := strconv.ParseInt(r.Name, 10, 32); err != nil {
		return outcome{protocol.InvalidRequest, "Unable to parse broker name as a base 10 number."}
	} else if id < 0 {
		return outcome{protocol.InvalidRequest, "Invalid negative broker ID."}
	}
	l.Broker = set
	return settingOutcome(l.CheckBrokerValues(false))
}

// withoutLegacy returns a topic's configs without the unchanged ones that only an older Kafka
// accepts, such as message.format.version. They must not prevent changes of other configs.
func withoutLegacy(set, stored map[string]string) map[string]string {
	set = maps.Clone(set)
	maps.DeleteFunc(set, func(name, value string) bool {
		old, had := stored[name]
		return had && old == value && config.CheckTopic(name, value) != nil
	})
	return set
}

// isPattern reports whether a text is a regular expression that matches in linear time.
func isPattern(text string) bool {
	_, err := regexp.Compile(text)
	return err == nil
}

// checkExists returns an error for settings of a topic or node that does not exist. A node that is
// only a controller has no broker registration, but its settings are also those of a BROKER
// resource.
func (in *Input) checkExists(r Resource) outcome {
	switch {
	case r.Type == TopicConfig && in.Image.Topic(r.Name) == nil:
		return outcome{
			protocol.UnknownTopicOrPartition, "The topic '" + r.Name + "' does not exist.",
		}
	case r.Type == BrokerConfig && r.Name != "":
		id, err := strconv.ParseInt(r.Name, 10, 32)
		if err != nil || in.Image.Broker(int32(id)) == nil && (in.IsNode == nil ||
			!in.IsNode(int32(id))) {
			return outcome{protocol.BrokerIDNotRegistered, "No node with id " + r.Name + " found."}
		}
	}
	return outcome{}
}

// maxValue is the length of the longest config value in bytes. APPEND can build a longer one, which
// DescribeConfigs could not return.
const maxValue = protocol.MaxString

func checkLength(value *string) outcome {
	if value == nil || len(*value) <= maxValue {
		return outcome{}
	}
	return outcome{
		protocol.InvalidConfig,
		fmt.Sprintf("The configuration value cannot be added because it exceeds the maximum "+
			"value size of %d bytes.", maxValue),
	}
}
