package console

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type groupSettingsPage struct {
	Name  string
	Table settingsTable
	lacks func(kmsg.ACLOperation) bool
}

// groupsWithSettings are the types of groups that have settings. Clients decide everything in
// classic groups.
var groupsWithSettings = []string{"consumer", "share", "streams"}

// hasSettings reports whether groups of a type have settings.
func hasSettings(groupType string) bool {
	return slices.Contains(groupsWithSettings, strings.ToLower(groupType))
}

// isForOthers reports whether a setting is only for other types of groups. The names of most
// settings begin with the type.
func isForOthers(setting, groupType string) bool {
	kind, _, _ := strings.Cut(setting, ".")
	return hasSettings(groupType) && hasSettings(kind) && kind != strings.ToLower(groupType)
}

// showGroupSettings shows the settings of a group. A group that does not exist yet can have
// settings, too: its first members use them.
func showGroupSettings(k *cluster, r *http.Request, f form) (*page, error) {
	name := r.URL.Query().Get("id")
	if name == "" {
		return nil, notFound("Page not found.")
	}
	group, exists, err := k.FindGroup(r.Context(), name)
	if err != nil {
		return nil, err
	}
	p := &groupSettingsPage{Name: name, lacks: func(kmsg.ACLOperation) bool { return false }}
	if exists { // brokers report the permissions of no other group
		p.lacks = k.lacksOnGroup(r.Context(), group)
	}
	if p.Table, err = k.listSettings(r, f, kmsg.ConfigResourceTypeGroupConfig, name); err != nil {
		return nil, err
	}
	p.Table.Rows = slices.DeleteFunc(p.Table.Rows, func(s setting) bool { return isForOthers(s.Name, group.Type) })
	p.Table.Group = name
	return &page{Template: "group-settings", Title: "Configs of " + name, Section: "groups", Data: p}, nil
}

func changeGroupSetting(k *cluster, r *http.Request) (string, error) {
	name := r.URL.Query().Get("id")
	done, err := k.changeSetting(r, typedChange(r, kmsg.ConfigResourceTypeGroupConfig, name), name)
	return "/group/settings?" + url.Values{"done": done, "id": {name}}.Encode(), err
}
