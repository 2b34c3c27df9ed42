package file

import (
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"

	"weir/proxy/filter"
)

// loadGroups returns the members of the groups of a cluster, which was decoded from n.
func (f *File) loadGroups(d *decoder, c *cluster, n *yaml.Node) map[string]groupMembers {
	members := map[string]groupMembers{}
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
	for _, w := range inFile.warnings {
		d.addWarning(lineOf(n, "groups-file"), "%s:%d: %s", c.GroupsFile, w.Line, w.Text)
	}
	return members
}

// nobody is a pattern that matches no user. An empty list would stand for all users.
const nobody = filter.GroupPrefix

// groupMembers are the members of a group.
type groupMembers struct{ users, memberOf []listedName }

// patterns returns the patterns for all members, see listedName.userPatterns.
func (g groupMembers) patterns(grants bool) filter.Users {
	all := filter.Users{nobody}
	for _, l := range g.users {
		all = append(all, l.userPatterns(grants)...)
	}
	for _, l := range g.memberOf {
		all = append(all, l.groupPatterns(grants)...)
	}
	return all
}

// addGroups adds groups to members. listed was decoded from n.
func (d *decoder) addGroups(members map[string]groupMembers, listed []group, n *yaml.Node) {
	for i, g := range listed {
		line := n.Content[i].Line
		_, known := members[g.Name]
		switch {
		case g.Name == "":
			d.addProblem(line, "a group needs a name")
		case known:
			d.addProblem(line, "group %q is listed twice", g.Name)
		}
		for _, user := range g.Users {
			const format = "group %q: %q is a group: list its users here"
			if strings.HasPrefix(user, filter.GroupPrefix) {
				d.addProblem(line, format, g.Name, user)
			} else if _, isGroup := cutPrefixFold(user, filter.GroupPrefix); isGroup {
				d.addWarning(line, format, g.Name, user)
			}
		}
		_, users := lookup(n.Content[i], "users")
		_, memberOf := lookup(n.Content[i], "member-of")
		all := groupMembers{listNames(g.Users, users), listNames(g.MemberOf, memberOf)}
		if _, err := filter.NewClients(all.patterns(false), nil, nil); err != nil {
			d.addProblem(line, "group %q: %v", g.Name, err)
		}
		members[g.Name] = all
	}
}
