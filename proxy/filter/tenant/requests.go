package tenant

import (
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

// These functions handle messages that need more than translated names. Requests are handled before
// the prefix is added to their names, and responses before it is removed.
var (
	requestHandlers = map[int16]func(*prefixer, *filter.Exchange, kmsg.Request) (kmsg.Response, error){
		int16(kmsg.Fetch):                   refuseForeignFetch,
		int16(kmsg.FindCoordinator):         prefixCoordinatorKeys,
		int16(kmsg.JoinGroup):               noteJoinGroupType,
		int16(kmsg.SyncGroup):               noteSyncGroupType,
		int16(kmsg.DescribeACLs):            requestAllACLs,
		int16(kmsg.CreateACLs):              prefixCreatedACLs,
		int16(kmsg.DeleteACLs):              replaceDeleteFilters,
		int16(kmsg.DescribeConfigs):         prefixGroupSettings,
		int16(kmsg.AlterConfigs):            prefixGroupSettings,
		int16(kmsg.IncrementalAlterConfigs): prefixGroupSettings,
		int16(kmsg.ElectLeaders):            listTenantPartitions,
		int16(kmsg.DescribeTopicPartitions): startAtFirstTopic,
	}
	responseHandlers = map[int16]func(*Filter, *filter.Exchange, kmsg.Response){
		int16(kmsg.FindCoordinator):         cutCoordinatorKeys,
		int16(kmsg.JoinGroup):               rememberGroupType,
		int16(kmsg.DescribeGroups):          cutDescribedMembers,
		int16(kmsg.DescribeACLs):            filterDescribedACLs,
		int16(kmsg.DeleteACLs):              mergeDeletedACLs,
		int16(kmsg.DescribeConfigs):         cutGroupSettings,
		int16(kmsg.AlterConfigs):            cutGroupSettings,
		int16(kmsg.IncrementalAlterConfigs): cutGroupSettings,
		int16(kmsg.ListConfigResources):     cutConfigResources,
	}
)

// refuseForeignFetch refuses a request that contains topics of other tenants.
func refuseForeignFetch(w *prefixer, _ *filter.Exchange, req kmsg.Request) (kmsg.Response, error) {
	isForeign := func(_ string, id [16]byte) bool { return w.filter.ownerOf(id) == ownedByOther }
	return filter.RefuseFetch(req.(*kmsg.FetchRequest), isForeign, protocol.UnknownTopicID), nil
}

func prefixCoordinatorKeys(w *prefixer, _ *filter.Exchange, req kmsg.Request) (kmsg.Response, error) {
	q := req.(*kmsg.FindCoordinatorRequest)
	// The coordinator key of a share group's state begins with the group name too.
	k := filter.GroupName
	if q.CoordinatorType == 1 {
		k = filter.TransactionalID
	}
	q.CoordinatorKey = w.prefixName(k, q.CoordinatorKey)
	for i, key := range q.CoordinatorKeys {
		q.CoordinatorKeys[i] = w.prefixName(k, key)
	}
	return nil, nil
}

func cutCoordinatorKeys(f *Filter, _ *filter.Exchange, resp kmsg.Response) {
	r := resp.(*kmsg.FindCoordinatorResponse)
	for i := range r.Coordinators {
		r.Coordinators[i].Key = strings.TrimPrefix(r.Coordinators[i].Key, f.prefix)
	}
}

// listTenantPartitions restricts a request for all partitions to the tenant's partitions.
func listTenantPartitions(w *prefixer, x *filter.Exchange, req kmsg.Request) (kmsg.Response, error) {
	q := req.(*kmsg.ElectLeadersRequest)
	if q.Topics != nil {
		return nil, nil
	}
	all := kmsg.NewPtrMetadataRequest()
	all.Version = 4
	resp, err := x.Ask(all)
	if err != nil {
		return nil, err
	}
	q.Topics = []kmsg.ElectLeadersRequestTopic{}
	for _, t := range resp.(*kmsg.MetadataResponse).Topics {
		name, ok := strings.CutPrefix(*t.Topic, w.filter.prefix)
		if !ok {
			continue
		}
		topic := kmsg.ElectLeadersRequestTopic{Topic: name}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, p.Partition)
		}
		q.Topics = append(q.Topics, topic)
	}
	return nil, nil
}

// startAtFirstTopic handles a request for all topics. The cluster returns topics in the order
// of their names, so the response starts at the tenant's first topic.
func startAtFirstTopic(_ *prefixer, _ *filter.Exchange, req kmsg.Request) (kmsg.Response, error) {
	q := req.(*kmsg.DescribeTopicPartitionsRequest)
	if len(q.Topics) == 0 && q.Cursor == nil {
		// Sorts before all legal names.
		q.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: "-"}
	}
	return nil, nil
}

// deadLetterTopicSetting is a group setting whose value is a topic name.
const deadLetterTopicSetting = "errors.deadletterqueue.topic.name"

func prefixGroupSettings(w *prefixer, _ *filter.Exchange, req kmsg.Request) (kmsg.Response, error) {
	for _, v := range groupSettingTopics(req) {
		*v = w.prefixName(filter.TopicName, *v)
	}
	return nil, nil
}

func cutGroupSettings(f *Filter, _ *filter.Exchange, resp kmsg.Response) {
	for _, v := range groupSettingTopics(resp) {
		*v = strings.TrimPrefix(*v, f.prefix)
	}
}

// groupSettingTopics returns the values of group settings that contain topic names.
func groupSettingTopics(message any) (topics []*string) {
	resources := reflect.ValueOf(message).Elem().FieldByName("Resources")
	for i := range resources.Len() {
		r := resources.Index(i)
		settings := r.FieldByName("Configs")
		isGroup := r.FieldByName("ResourceType").Int() == int64(kmsg.ConfigResourceTypeGroupConfig)
		if isGroup && settings.IsValid() {
			topics = append(topics, copyTopicSettings(settings)...)
		}
	}
	return topics
}

// copyTopicSettings replaces the values of settings that contain topic names with copies, and
// returns the copies.
func copyTopicSettings(settings reflect.Value) (copies []*string) {
	for i := range settings.Len() {
		s := settings.Index(i)
		value := s.FieldByName("Value").Addr().Interface().(**string)
		if s.FieldByName("Name").String() == deadLetterTopicSetting && *value != nil && **value != "" {
			topic := **value
			*value = &topic
			copies = append(copies, &topic)
		}
		if synonyms := s.FieldByName("ConfigSynonyms"); synonyms.IsValid() {
			copies = append(copies, copyTopicSettings(synonyms)...)
		}
	}
	return copies
}

// cutConfigResources removes the topics and groups of other tenants from a list of resources.
func cutConfigResources(f *Filter, _ *filter.Exchange, resp kmsg.Response) {
	r := resp.(*kmsg.ListConfigResourcesResponse)
	if r.Version == 0 { // it lists only resources for metrics
		return
	}
	kept := r.ConfigResources[:0]
	for _, resource := range r.ConfigResources {
		switch kmsg.ConfigResourceType(resource.Type) {
		case kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeGroupConfig:
			name, mine := strings.CutPrefix(resource.Name, f.prefix)
			if !mine {
				continue
			}
			resource.Name = name
		}
		kept = append(kept, resource)
	}
	r.ConfigResources = kept
}
