package console

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/config"
	"weir/internal/report/permits"
)

// setting is a row in a table of settings.
type setting struct {
	Name, Value, Source string
	Words               string // the value in another unit, or ""
	Default             string
	HasDefault          bool
	Changed             bool // for this topic, or while the brokers ran
	Sensitive, Fixed    bool
}

// settingEditor is the form for one setting.
type settingEditor struct {
	setting
	Doc     string // what the setting means
	Allowed string
	Choices []string // the allowed values, if there are few
	Typed   string
	Broker  string // whose setting it is, "" for that of a topic
	Shared  bool   // all brokers can have the same value
	Own     bool   // the form is for this broker alone
}

// settingsTable has the settings of a topic or a broker. The name of a setting opens its form.
type settingsTable struct {
	form
	Group    string // whose settings they are, "" for those of a topic or a broker
	Search   string
	Sort     string
	Headings []heading
	Rows     []setting
	Changed  int
	Edit     *settingEditor // nil if no form is open
	address  func(name string) string
}

// Link returns the address that opens the form of a setting.
func (t *settingsTable) Link(name string) string { return t.address(name) }

type settingsPage struct {
	Table settingsTable
	topicFrame
}

// sources says in words where the value of a setting comes from.
var sources = map[kmsg.ConfigSource]string{
	kmsg.ConfigSourceDynamicTopicConfig:         "topic config",
	kmsg.ConfigSourceDynamicBrokerConfig:        "dynamic broker config",
	kmsg.ConfigSourceDynamicDefaultBrokerConfig: "dynamic cluster default",
	kmsg.ConfigSourceStaticBrokerConfig:         "static broker config",
	kmsg.ConfigSourceDefaultConfig:              "default",
	kmsg.ConfigSourceDynamicBrokerLoggerConfig:  "logger config",
	kmsg.ConfigSourceGroupConfig:                "group config",
}

var settingColumns = []column[setting]{
	textColumn("name", "Config", func(s *setting) string { return s.Name }),
	textColumn("value", "Value", func(s *setting) string { return s.Value }),
	textColumn("source", "Source", func(s *setting) string { return s.Source }),
}

func showSettings(k *cluster, r *http.Request, f form) (*page, error) {
	t, err := k.topic(r.Context(), r.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	if plan := k.showRetention(r, f, typedChange(r, client.TopicResource, t.Topic)); plan != nil {
		return plan, nil
	}
	p := &settingsPage{topicFrame: frame(t, "settings")}
	if p.Table, err = k.listSettings(r, f, client.TopicResource, t.Topic); err != nil {
		return nil, err
	}
	return &page{Template: "settings", Title: t.Topic, Section: "topics", Data: p}, nil
}

// listSettings returns the settings of a topic, a broker or a group, those that were changed first.
func (c *cluster) listSettings(
	r *http.Request, f form, kind kmsg.ConfigResourceType, name string,
) (table settingsTable, err error) {
	all, err := c.readSettings(r.Context(), kind, name)
	if err != nil {
		return table, err
	}
	query := r.URL.Query()
	table = settingsTable{form: f, Search: query.Get("search"), Sort: query.Get("sort")}
	edited := cmp.Or(f.Value("name"), query.Get("edit"))
	query.Del("done")
	table.address = func(name string) string {
		query.Set("edit", name)
		return "?" + query.Encode() + "#edit"
	}
	for _, s := range all {
		if s.Changed {
			table.Changed++
		}
		if s.Name == edited {
			table.Edit = newSettingEditor(s, kind, f)
		}
		if strings.Contains(s.Name, strings.ToLower(strings.TrimSpace(table.Search))) || s.Name == edited {
			table.Rows = append(table.Rows, s)
		}
	}
	if table.Edit != nil && kind == client.BrokerResource {
		table.Edit.Broker = name
		table.Edit.Own = table.Edit.Source == sources[kmsg.ConfigSourceDynamicBrokerConfig]
		if f.Values != nil {
			table.Edit.Own = f.Value("broker") != ""
		}
	}
	slices.SortStableFunc(table.Rows, func(a, b setting) int { return flag(b.Changed) - flag(a.Changed) })
	table.Headings = sortRows(r, "sort", table.Rows, settingColumns)
	return table, nil
}

// readSettings returns the settings of a topic or a broker as the brokers know them.
func (c *cluster) readSettings(ctx context.Context, kind kmsg.ConfigResourceType, name string) ([]setting, error) {
	if kind == client.TopicResource && permits.LacksOnTopic(ctx, kmsg.ACLOperationDescribeConfigs, name) {
		return nil, kerr.TopicAuthorizationFailed
	}
	described, err := c.DescribeConfigs(ctx, kind, name)
	if err != nil {
		return nil, err
	}
	if described[0].Err != nil {
		return nil, described[0].Err
	}
	var all []setting
	slices.SortFunc(described[0].Entries, func(a, b client.ConfigEntry) int { return strings.Compare(a.Name, b.Name) })
	for _, e := range described[0].Entries {
		s := setting{Name: e.Name, Source: sources[e.Source], Sensitive: e.IsSensitive, Fixed: e.ReadOnly}
		if e.Value != nil {
			s.Value = *e.Value
		}
		s.Words = amountInWords(e.Name, s.Value)
		s.Changed = isDynamic(kind, e.Source)
		for _, synonym := range e.ConfigSynonyms {
			if synonym.Source == kmsg.ConfigSourceDefaultConfig && synonym.Value != nil {
				s.Default = *synonym.Value
				s.HasDefault = true
			}
		}
		all = append(all, s)
	}
	return all, nil
}

// isDynamic reports whether a setting of a topic or a group was set for this resource, or a setting
// of a broker while the brokers ran.
func isDynamic(kind kmsg.ConfigResourceType, source kmsg.ConfigSource) bool {
	switch source {
	case kmsg.ConfigSourceDynamicTopicConfig, kmsg.ConfigSourceGroupConfig:
		return true
	case kmsg.ConfigSourceDynamicBrokerConfig, kmsg.ConfigSourceDynamicDefaultBrokerConfig:
		return kind == client.BrokerResource
	}
	return false
}

// newSettingEditor returns the form for a setting. Brokers return only its value. What it means and
// which values are allowed is the same for all Kafka clusters.
func newSettingEditor(s setting, kind kmsg.ConfigResourceType, f form) *settingEditor {
	e := &settingEditor{setting: s, Typed: s.Value}
	if f.Values != nil {
		e.Typed = f.Value("value")
	}
	scope := config.TopicScope
	switch kind {
	case client.BrokerResource:
		scope = config.BrokerScope
	case kmsg.ConfigResourceTypeGroupConfig:
		scope = config.GroupScope
	}
	known := config.Lookup(scope, s.Name)
	if known == nil {
		return e
	}
	e.Doc = known.Doc
	e.Allowed = known.Allowed()
	e.Shared = known.Update == config.ClusterWide
	if !e.HasDefault && !known.Null {
		e.Default = known.Default
		e.HasDefault = true
	}
	switch {
	case known.Type == config.Boolean:
		e.Choices = []string{"true", "false"}
	case known.Type == config.String && known.Rule != nil && !known.Rule.Fold:
		e.Choices = known.Rule.Words
	}
	return e
}

// changeSetting changes a setting of a topic.
func changeSetting(k *cluster, r *http.Request) (string, error) {
	topic := r.PathValue("topic")
	done, err := k.changeSetting(r, typedChange(r, client.TopicResource, topic), topic)
	if done == nil {
		return "", err
	}
	return "/topics/" + topic + "/settings?" + url.Values{"done": done}.Encode(), nil
}

// typedChange returns the change that a form asks for.
func typedChange(r *http.Request, kind kmsg.ConfigResourceType, resource string) client.ConfigChange {
	change := client.ConfigChange{Kind: kind, Resource: resource, Name: strings.TrimSpace(r.PostFormValue("name"))}
	if r.PostFormValue("default") == "" {
		change.Value = new(config.ParseAmount(change.Name, strings.TrimSpace(r.PostFormValue("value"))))
		if *change.Value == emptyValue {
			change.Value = new("")
		}
	}
	return change
}

// emptyValue is typed for an override without a value. A blank field is rejected, because it could also mean the
// default, as it does for weir configs.
const emptyValue = `""`

func lacksValue(r *http.Request) bool {
	return r.PostFormValue("default") == "" && strings.TrimSpace(r.PostFormValue("value")) == ""
}

// changeSetting makes a change, and returns its notices. It returns none if the user must first see a plan. shown
// is the resource of the page, which a change for all brokers does not name.
func (c *cluster) changeSetting(r *http.Request, change client.ConfigChange, shown string) (done []string, err error) {
	if lacksValue(r) {
		return nil, invalid("Nothing was changed, because the value is blank. To restore the default, choose “Reset to "+
			"default”. To override it with an empty value, enter %s.", emptyValue)
	}
	if isConfirmed, err := c.checkRetention(r, change); !isConfirmed {
		return nil, err
	}
	var before client.ConfigEntry // only for the notice
	if all, err := c.DescribeConfigs(r.Context(), change.Kind, shown); err == nil {
		if i := slices.IndexFunc(all[0].Entries, func(e client.ConfigEntry) bool { return e.Name == change.Name }); i >= 0 {
			before = all[0].Entries[i]
		}
	}
	if err := c.ChangeConfig(r.Context(), change, false); err != nil {
		return nil, err
	}
	return noticesOf(change, before), nil
}

// noticesOf says what a change has done to an entry, which is empty if it is unknown.
func noticesOf(change client.ConfigChange, before client.ConfigEntry) []string {
	const own, shared = kmsg.ConfigSourceDynamicBrokerConfig, kmsg.ConfigSourceDynamicDefaultBrokerConfig
	old, wasSet := before.ValueAt(change.Source())
	isForAll := change.Source() == shared
	done := "set"
	switch {
	case before.Name == "":
	case change.Value != nil:
		done = doneUnless(old != nil && *old == *change.Value, "set")
	case wasSet:
	case change.Source() == own && before.Source == shared:
		return []string{"unset-shared"}
	case isForAll && before.Source == own:
		return []string{"unset-own"}
	default:
		return []string{"unset-same"}
	}
	if isForAll && before.Source == own {
		return []string{done, "shadowed"}
	}
	return []string{done}
}
