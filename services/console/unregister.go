package console

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"

	"weir/schema/remote"
)

// unregisterPage asks before a version or a whole subject is deleted.
type unregisterPage struct {
	form
	Name     string
	Version  string // the number, or "" for all versions
	Versions []remote.Version
	ForGood  bool // the versions are deleted already, and their schemas go too
	Active   int  // versions that are not deleted
	Confirm  confirmation
}

// state identifies the selected versions. A subject that was deleted permanently reuses their numbers.
func (p *unregisterPage) state() string {
	var all []any
	for _, v := range p.Versions {
		all = append(all, v.Number, v.ID, v.Deleted)
	}
	return stateOf(all...)
}

// selectVersions returns the versions that the address names, and whether they are already deleted.
func (c *cluster) selectVersions(r *http.Request) (p *unregisterPage, err error) {
	query := r.URL.Query()
	p = &unregisterPage{Name: query.Get("name"), Version: query.Get("version")}
	if query.Has("version") && p.Version == "" {
		return nil, invalid("The version is empty. To delete all versions, choose “Delete the subject”.")
	}
	if p.Versions, err = c.versions(r, p.Name); err != nil {
		return nil, err
	}
	if p.Version != "" {
		v, err := findVersion(p.Versions, p.Name, p.Version)
		if err != nil {
			return nil, err
		}
		p.Versions = []remote.Version{v}
	}
	for _, v := range p.Versions {
		if !v.Deleted {
			p.Active++
		}
	}
	p.ForGood = p.Active == 0
	return p, nil
}

func confirmUnregister(k *cluster, r *http.Request, f form) (*page, error) {
	p, err := k.selectVersions(r)
	if err != nil {
		return nil, err
	}
	p.form = f
	p.Confirm = confirmation{Fields: url.Values{shownField: {p.state()}}, Button: "Delete", Danger: true,
		Cancel: subjectAddress("/subject", p.Name)}
	if p.ForGood {
		p.Confirm.Fields.Set("permanent", "1")
	}
	return &page{Template: "unregister", Title: "Delete " + p.Name, Section: "schemas", Data: p}, nil
}

// unregister deletes the versions that the page has shown. It deletes them for good only if the
// user has seen that they were deleted before.
func unregister(k *cluster, r *http.Request) (string, error) {
	if err := k.mayChangeSchemas(r.Context(), r.URL.Query().Get("name")); err != nil {
		return "", err
	}
	p, err := k.selectVersions(r)
	if err != nil {
		return "", err
	}
	isPermanent := r.PostFormValue("permanent") != ""
	if isPermanent != p.ForGood {
		return "", invalid("The versions have changed. Review them again.")
	}
	if err := checkUnchanged(r, p.state(), "The subject's versions changed"); err != nil {
		return "", err
	}
	number := int32(0)
	if p.Version != "" {
		number = p.Versions[0].Number
	}
	err = k.schemas.Delete(r.Context(), p.Name, number, isPermanent)
	k.auditSchemas("DeleteSchemas", p.Name, err)
	if remote.IsReferenced(err) {
		var numbers []int32
		for _, v := range p.Versions {
			numbers = append(numbers, v.Number)
		}
		why := cmp.Or(k.schemas.CheckUnreferenced(r.Context(), p.Name, numbers),
			errors.New("another schema references it: delete that first"))
		return "", invalid("Nothing was deleted, because %s.", safe(why.Error()))
	}
	if err != nil {
		return "", registryFailure(err)
	}
	remaining, err := k.schemas.ListVersions(r.Context(), p.Name)
	if err != nil || len(remaining) == 0 {
		return "/schemas?done=unregistered", nil
	}
	return subjectAddress("/subject", p.Name, "done", "unregistered"), nil
}
