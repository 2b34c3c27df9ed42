package state

import "fmt"

// Error is an error with the code and the message that clients of Confluent's registry know.
type Error struct {
	Code    int
	Message string
}

func (e *Error) Error() string { return e.Message }

// Status returns the HTTP status that belongs to the code: 404 for 40401.
func (e *Error) Status() int {
	status := e.Code
	for status > 999 {
		status /= 10
	}
	return status
}

// notFound is the status of errors for what does not exist.
const notFound = 404

// The codes of errors.
const (
	codeSubjectNotFound        = 40401
	codeVersionNotFound        = 40402
	codeSchemaNotFound         = 40403
	codeSubjectDeleted         = 40404
	codeSubjectNotDeleted      = 40405
	codeVersionDeleted         = 40406
	codeVersionNotDeleted      = 40407
	codeNoSubjectCompatibility = 40408
	codeNoSubjectMode          = 40409
	codeIncompatible           = 409
	codeInvalidSchema          = 42201
	codeInvalidVersion         = 42202
	codeInvalidLevel           = 42203
	codeInvalidMode            = 42204
	codeNotPermitted           = 42205
	codeReferenceExists        = 42206
	codeInvalidSubject         = 42208
)

func newError(code int, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

func subjectNotFound(subject string) *Error {
	return newError(codeSubjectNotFound, "Subject '%s' not found.", subject)
}

func versionNotFound(number int32) *Error {
	return newError(codeVersionNotFound, "Version %d not found.", number)
}
