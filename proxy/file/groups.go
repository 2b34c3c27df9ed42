package file

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"weir/proxy/filter"
)

// loadGroups returns the members of the groups of a cluster, which was decoded from n.
func (f *File) loadGroups(d *decoder, c *cluster, n *yaml.Node) map[string]filter.Users {
	members := map[string]filter.Users{}
	_, list := lookup(n, "groups")
	d.addGroups(members, c.Groups, list)
	if c.GroupsFile == "" {
		return members
	}
	text, err := f.readFile(c.GroupsFile)
	if err != nil {
		d.addProblem(lineOf(n, "groups-file"), "groups-file: %v", err)
		return members
	}
	root, problem := onlyDocument(text)
	if problem != nil {
		d.addProblem(lineOf(n, "groups-file"), "%v", joinProblems(c.GroupsFile, []Problem{*problem}))
		return members
	}
	var inFile decoder
	var listed []group
	inFile.decode(root, reflect.ValueOf(&listed).Elem())
	inFile.addGroups(members, listed, root)
	if len(inFile.problems) > 0 {
		d.addProblem(lineOf(n, "groups-file"), "%v", joinProblems(c.GroupsFile, inFile.problems))
	}
	return members
}

// addGroups adds groups to members. listed was decoded from n.
func (d *decoder) addGroups(members map[string]filter.Users, listed []group, n *yaml.Node) {
	for i, g := range listed {
		line := n.Content[i].Line
		// The first element matches nobody. Without it, a group without members would be an empty
		// list, and that stands for all users.
		all := filter.Users{filter.GroupPrefix}
		_, known := members[g.Name]
		switch {
		case g.Name == "":
			d.addProblem(line, "a group needs a name")
		case known:
			d.addProblem(line, "group %q is listed twice", g.Name)
		}
		for _, user := range g.Users {
			if strings.HasPrefix(user, filter.GroupPrefix) {
				d.addProblem(line, "group %q: %q is a group: list its users here", g.Name, user)
			}
			all = append(all, user)
		}
		for _, name := range g.MemberOf {
			all = append(all, filter.GroupPrefix+name)
		}
		if _, err := filter.NewClients(all, nil, nil); err != nil {
			d.addProblem(line, "group %q: %v", g.Name, err)
		}
		members[g.Name] = all
	}
}

// decodeUsers decodes a list of users and groups, and replaces the groups by their members.
func (d *decoder) decodeUsers(n *yaml.Node, to *filter.Users) {
	var listed []string
	d.decode(n, reflect.ValueOf(&listed).Elem())
	for _, user := range listed {
		if user != "*" { // it holds for unknown users too
			d.ruleUsers = append(d.ruleUsers, namedUser{user, n.Line})
		}
		name, isGroup := strings.CutPrefix(user, filter.GroupPrefix)
		if !isGroup {
			*to = append(*to, user)
			continue
		}
		members, ok := d.groups[name]
		switch {
		case ok:
			*to = append(*to, members...)
		case len(d.groups) == 0:
			d.addProblem(n.Line, "group %q does not exist: add groups to the cluster", name)
		default:
			d.addProblem(n.Line, "group %q does not exist: want one of %s", name,
				strings.Join(slices.Sorted(maps.Keys(d.groups)), ", "))
		}
	}
}
