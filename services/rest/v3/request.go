package v3

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"weir/internal/net/httpmemory"
	"weir/internal/text/textfile"
)

const jsonType = "application/json"

// maxBody limits the body of a request that is no stream.
const maxBody = 8 << 20

// bodyCost is how many bytes of memory a request needs for each byte of its body.
const bodyCost = 5

// elementCost is how many bytes it needs for each element of a list in the body.
const elementCost = 800

// request is a request with what several handlers need.
type request struct {
	*http.Request
	w    http.ResponseWriter
	base string // the address that links begin with
}

// cluster returns the id of the cluster in the path.
func (q *request) cluster() string { return q.PathValue("cluster") }

// number returns a number in the path. Like Jersey, the API does not find a page whose parameter is
// no number.
func (q *request) number(name string) (int32, error) {
	n, err := strconv.ParseInt(q.PathValue(name), 10, 32)
	if err != nil {
		return 0, httpError(http.StatusNotFound)
	}
	return int32(n), nil
}

// flag returns a parameter of the query that is true or false.
func (q *request) flag(name string) bool {
	return strings.EqualFold(q.URL.Query().Get(name), "true")
}

// link returns the address of a resource of this API.
func (q *request) link(segments ...string) string {
	var out strings.Builder
	out.WriteString(q.base)
	out.WriteString("/v3/clusters")
	for _, s := range segments {
		if s != "" {
			out.WriteByte('/')
			out.WriteString(url.PathEscape(s))
		}
	}
	return out.String()
}

// related returns the link to another resource.
func (q *request) related(segments ...string) related { return related{q.link(segments...)} }

// checkContentType refuses a body that is not JSON.
func (q *request) checkContentType() error {
	kind, _, err := mime.ParseMediaType(q.Header.Get("Content-Type"))
	if err != nil || kind != jsonType {
		return httpError(http.StatusUnsupportedMediaType)
	}
	return nil
}

// charsets are the character sets of records that clients may name. Confluent's proxy does not take
// UTF-16, and reads ISO-8859-1 as UTF-8.
var charsets = []string{"", "utf-8", "iso-8859-1", "us-ascii", "utf-16", "utf-16le", "utf-16be"}

// checkCharset refuses records in an unknown character set.
func (q *request) checkCharset() error {
	_, parameters, err := mime.ParseMediaType(q.Header.Get("Content-Type"))
	if err != nil || !slices.Contains(charsets, strings.ToLower(parameters["charset"])) {
		return badRequest("Unsupported charset in Content-Type header. Supports UTF-8 and ISO-8859-1.")
	}
	return nil
}

// checkTypes refuses a request whose body is not JSON, or whose client does not accept JSON.
func (q *request) checkTypes() error {
	if err := checkAccept(q.Request); err != nil {
		return err
	}
	return q.checkContentType()
}

// readBody decodes the JSON body of a request. missing is the error if there is no body.
func (q *request) readBody(into any, missing error) error {
	if err := q.checkContentType(); err != nil {
		return err
	}
	body, err := httpmemory.ReadBody(q.w, q.Request, maxBody, bodyCost)
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		return &apiError{http.StatusRequestEntityTooLarge, http.StatusRequestEntityTooLarge,
			fmt.Sprintf("The request has more than %d bytes", maxBody)}
	case err != nil:
		return err
	}
	if body, err = textfile.DecodeBytes(body); err != nil {
		return badRequest("The text is not valid JSON: %s", err)
	}
	text := bytes.TrimSpace(body)
	if len(text) == 0 || string(text) == "null" {
		return missing
	}
	memory := httpmemory.FromContext(q.Context())
	err = memory.Reserve(q.Context(), elementCost*httpmemory.CountElements(text, 2)-len(text))
	if err != nil {
		return err
	}
	in := json.NewDecoder(bytes.NewReader(text))
	in.DisallowUnknownFields()
	if err := in.Decode(into); err != nil {
		e, _ := explainJSON(err)
		return e
	}
	return nil
}

// explainJSON returns the error for JSON that the API cannot decode. It reports whether the text is
// JSON at all.
func explainJSON(err error) (e *apiError, isJSON bool) {
	var mistyped *json.UnmarshalTypeError
	switch {
	case errors.As(err, &e):
		return e, true
	case errors.As(err, &mistyped) && mistyped.Field != "":
		return badRequest("The field %s cannot be a %s", mistyped.Field, mistyped.Value), true
	case errors.As(err, &mistyped):
		return badRequest("A %s cannot be used here", mistyped.Value), true
	}
	if field, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok {
		return &apiError{http.StatusUnprocessableEntity, http.StatusUnprocessableEntity,
			"Unrecognized field: " + strings.Trim(field, `"`)}, true
	}
	return badRequest("The text is not valid JSON: %s", err), false
}
