package actor

import (
	"encoding/json"
	"fmt"
	"net/http"
)

// Error is an application error that a typed method returns to its caller. A calling object
// receives it as an *Error, and a client as the HTTP status with a body like
//
//	{"error":{"code":"quiz_full","message":"The quiz has 8 players already.","id":""}}
//
// Runtime errors such as [ErrOutcomeUnknown] and [ErrOverloaded] are never of this type.
type Error struct {
	Status  int    // HTTP status from 400 to 599; other values become 500
	Code    string // machine-readable, such as "quiz_full"
	Message string // human-readable
	ID      string // identifies an entry in the node's log; may be empty
}

// Error returns the code and the message.
func (e *Error) Error() string {
	if e.ID != "" {
		return fmt.Sprintf("%s: %s (%s)", e.Code, e.Message, e.ID)
	}
	return e.Code + ": " + e.Message
}

// errorBody is the JSON format of an Error. Runtime errors use the same format.
type errorBody struct {
	Error struct {
		Code    string `json:"code"`
		Message string `json:"message"`
		ID      string `json:"id"`
	} `json:"error"`
}

func (e *Error) encode() (status int, body []byte) {
	if status = e.Status; status < http.StatusBadRequest || status > 599 {
		status = http.StatusInternalServerError
	}
	var b errorBody
	b.Error.Code = e.Code
	b.Error.Message = e.Message
	b.Error.ID = e.ID
	body, _ = encodeJSON(b) // strings always marshal
	return status, body
}

// decodeError parses an error response. A body in another format gets the code "status_N".
func decodeError(status int, body []byte) *Error {
	var b errorBody
	if json.Unmarshal(body, &b) != nil || b.Error.Code == "" {
		return &Error{Status: status, Code: fmt.Sprintf("status_%d", status), Message: "The object responded with " + http.StatusText(status) + "."}
	}
	return &Error{Status: status, Code: b.Error.Code, Message: b.Error.Message, ID: b.Error.ID}
}
