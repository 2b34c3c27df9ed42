package v3

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"weir/services/rest/cluster"
)

// apiError is an error as clients see it.
type apiError struct {
	status  int
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

func (e *apiError) Error() string { return e.Message }

// httpError returns the error for a request that no handler accepts.
func httpError(status int) *apiError {
	return &apiError{status, status,
		"HTTP " + strconv.Itoa(status) + " " + http.StatusText(status)}
}

// errNotFound is the error for a single resource that does not exist.
var errNotFound = httpError(http.StatusNotFound)

func notFound(format string, args ...any) *apiError {
	return &apiError{http.StatusNotFound, http.StatusNotFound, fmt.Sprintf(format, args...)}
}

func badRecord(format string, args ...any) *apiError {
	return &apiError{http.StatusBadRequest, http.StatusBadRequest,
		"Bad Request: " + fmt.Sprintf(format, args...)}
}

// The codes of errors in the content of a request.
const (
	codeInvalidSchema  = 42205
	codeInvalidPayload = 42206
	codeSerialization  = 42207
	codeInvalidBatch   = 42208
)

// unprocessable returns the error for a request whose content is JSON, but makes no sense.
func unprocessable(code int, message string) *apiError {
	return &apiError{http.StatusUnprocessableEntity, code, message}
}

func invalidPayload(message string) *apiError {
	return unprocessable(codeInvalidPayload, "Payload error. "+message)
}

// toAPIError turns any error into one that clients understand.
func toAPIError(err error) *apiError {
	var known *apiError
	if errors.As(err, &known) {
		return known
	}
	e := cluster.Explain(err)
	return &apiError{e.Status, e.Code, e.Message}
}

// badRequest returns the error for a body that is no JSON, or not of the right form.
func badRequest(format string, args ...any) *apiError {
	return &apiError{http.StatusBadRequest, http.StatusBadRequest, fmt.Sprintf(format, args...)}
}

func missingField(name string) *apiError { return badRequest("The field %s is missing", name) }

func isExplained(err error) bool {
	_, ok := errors.AsType[*cluster.Error](err)
	return ok
}
