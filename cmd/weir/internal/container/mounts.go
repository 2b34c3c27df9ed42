package container

import (
	"cmp"
	"strings"

	"weir/internal/text/lazyregexp"
)

// mountInfo is a variable so that tests do not depend on the mounts of their machine.
var mountInfo = "/proc/self/mountinfo"

// mount is a line of /proc/self/mountinfo.
type mount struct {
	source  string // the path within the host's file system
	target  string
	isTmpfs bool
}

func parseMount(line string) (m mount, ok bool) {
	f := strings.Fields(line)
	if len(f) < 5 {
		return m, false
	}
	return mount{f[3], strings.ReplaceAll(f[4], `\040`, " "), strings.Contains(line, " - tmpfs ") && f[3] == "/"}, true
}

// mountOf returns the mount that contains an absolute path.
func mountOf(mounts, path string) mount {
	found := mount{target: "/"}
	for line := range strings.Lines(mounts) {
		if m, ok := parseMount(line); ok && strings.HasPrefix(path+"/", m.target+"/") && len(m.target) >= len(found.target) {
			found = m
		}
	}
	return found
}

var (
	// Engines differ in the parent of a volume, which can also be a file system of its own. A generated name needs none.
	volumeSource   = lazyregexp.New(`(?:/volumes/([\w.-]+)|/([0-9a-f]{64}))/_data$`)
	hostnameSource = lazyregexp.New(`/containers/([0-9a-f]{12})[0-9a-f]{52}/hostname$`)
	generatedName  = lazyregexp.New(`^[0-9a-f]{12}([0-9a-f]{52})?$`) // of a host or a volume
)

// volume returns the name of the volume, or "" for other mounts.
func (m mount) volume() string {
	if match := volumeSource().FindStringSubmatch(m.source); match != nil {
		return cmp.Or(match[1], match[2])
	}
	return ""
}

// isAnonymous reports whether the mount is a volume that docker compose run would replace with a new one.
func (m mount) isAnonymous() bool {
	return len(m.volume()) == 64 && generatedName().MatchString(m.volume())
}

// isPrivate reports whether no other container can see the files.
func (m mount) isPrivate() bool { return m.target == "/" || m.isTmpfs }

// containerID returns Docker's id of this container, or "".
func containerID(mounts string) string {
	if match := hostnameSource().FindStringSubmatch(mountOf(mounts, "/etc/hostname").source); match != nil {
		return match[1]
	}
	return ""
}
