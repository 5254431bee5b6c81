package objects

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
)

// The list of collaborators is sent in one frame. These limits keep it below actor.MaxFrameBytes.
const (
	maxCollaborators     = 2000
	maxCollaboratorBytes = 4000
)

// documentEditor is a collaborative text editor. See document for storage, clientEdit for the wire
// format, and [Transform] for concurrent edits.
//
//	GET  /document    {"content":…,"version":n}
//	POST /operations  an operation  {"operation":as applied,"version":n}
//
// A client sends messages of type operation, cursor and ping. It receives document_state,
// collaborators, operation, cursor_update, pong, and an ack for each of its own operations that has
// an "id". Each collaborator is stored in the attachment of its socket.
type documentEditor struct {
	state    actor.State
	document *document
}

type collaborator struct {
	ID        string  `json:"id"`
	UserID    string  `json:"userId,omitempty"`
	Cursor    rawJSON `json:"cursor,omitempty"`
	Selection rawJSON `json:"selection,omitempty"`
}

type documentState struct {
	Content string `json:"content"`
	Version int    `json:"version"`
}

var errTooMany = &clientError{http.StatusServiceUnavailable, "Too many collaborators"}

func newDocumentEditor(ctx context.Context, state actor.State) (http.Handler, error) {
	document, err := loadDocument(ctx, state.Storage())
	return &documentEditor{state, document}, err
}

// ServeHTTP implements http.Handler.
func (d *documentEditor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !isUpgrade(r) {
		respond(w, r, d.route)
	} else if err := d.join(w, r); err != nil {
		respondError(w, err)
	}
}

func (d *documentEditor) route(r *http.Request) (any, error) {
	switch path := r.URL.EscapedPath(); {
	case r.Method == http.MethodGet && path == "/document":
		return d.current(), nil
	case r.Method == http.MethodPost && path == "/operations":
		in, err := readObject(r)
		if err != nil {
			return nil, err
		}
		applied, err := d.edit(r.Context(), in, nil)
		return struct {
			Operation jsonObject `json:"operation"`
			Version   int        `json:"version"`
		}{applied, d.document.version}, err
	}
	return nil, errNotFound
}

func (d *documentEditor) current() documentState {
	return documentState{d.document.content(), d.document.version}
}

func (d *documentEditor) join(w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	sockets, err := d.state.Sockets(ctx, "")
	if err != nil {
		return err
	}
	if len(sockets) >= maxCollaborators {
		return errTooMany
	}
	c := collaborator{newUUID(), actor.IdentityOf(ctx).Subject, rawJSON(`{"line":0,"column":0}`), rawJSON("null")}
	socket, err := accept(d.state, w, r, actor.SocketOptions{Attachment: encode(c)})
	if err != nil {
		return err
	}
	err = send(ctx, socket, struct {
		Type           string        `json:"type"`
		Document       documentState `json:"document"`
		CollaboratorID string        `json:"collaboratorId"`
	}{"document_state", d.current(), c.ID})
	if err != nil {
		return err
	}
	return d.broadcastCollaborators(ctx)
}

// broadcastCollaborators sends the list of collaborators, in the order in which they joined.
func (d *documentEditor) broadcastCollaborators(ctx context.Context) error {
	sockets, err := d.state.Sockets(ctx, "")
	if err != nil {
		return err
	}
	collaborators := make([]rawJSON, 0, len(sockets))
	for _, socket := range slices.Backward(sockets) {
		attachment, err := socket.Attachment(ctx)
		if err != nil {
			return err
		}
		collaborators = append(collaborators, attachment)
	}
	return broadcast(ctx, d.state, struct {
		Type          string    `json:"type"`
		Collaborators []rawJSON `json:"collaborators"`
	}{"collaborators", collaborators})
}

// SocketMessage implements actor.SocketMessageHandler.
func (d *documentEditor) SocketMessage(ctx context.Context, socket actor.Socket, message actor.Message) error {
	return sendError(ctx, socket, d.handle(ctx, socket, message))
}

func (d *documentEditor) handle(ctx context.Context, socket actor.Socket, message actor.Message) error {
	if len(message.Data) > maxBodyBytes { // the resulting broadcast must fit in a frame
		return errFormat
	}
	in, err := readMessage(message)
	if err != nil {
		return err
	}
	kind, _ := in.text("type")
	switch kind {
	case "operation":
		return d.handleOperation(ctx, socket, in)
	case "cursor":
		return d.moveCursor(ctx, socket, in)
	case "ping":
		return send(ctx, socket, typeOnlyMessage{"pong"})
	}
	return nil
}

func (d *documentEditor) handleOperation(ctx context.Context, socket actor.Socket, in jsonObject) error {
	operation, err := parseObject(in.get("operation"))
	if err != nil {
		return err
	}
	applied, err := d.edit(ctx, operation, socket)
	if err != nil || in.get("id") == nil {
		return err
	}
	return send(ctx, socket, struct {
		Type      string     `json:"type"`
		ID        rawJSON    `json:"id"`
		Version   int        `json:"version"`
		Operation jsonObject `json:"operation"`
	}{"ack", in.get("id"), d.document.version, applied})
}

// edit applies an operation and broadcasts it to everyone but its author.
func (d *documentEditor) edit(ctx context.Context, in jsonObject, author actor.Socket) (jsonObject, error) {
	op, err := parseOperation(withUser(ctx, in, "userId"))
	if err != nil {
		return nil, err
	}
	applied, err := d.document.apply(ctx, op)
	if err != nil {
		return nil, err
	}
	return applied, broadcast(ctx, d.state, struct {
		Type      string     `json:"type"`
		Operation jsonObject `json:"operation"`
		Version   int        `json:"version"`
	}{"operation", applied, d.document.version}, author)
}

func (d *documentEditor) moveCursor(ctx context.Context, socket actor.Socket, in jsonObject) error {
	attachment, err := socket.Attachment(ctx)
	if err != nil {
		return err
	}
	var c collaborator
	if err := json.Unmarshal(attachment, &c); err != nil {
		return err
	}
	c.Cursor, c.Selection = in.get("cursor"), in.get("selection")
	attachment = encode(c)
	if len(attachment) > maxCollaboratorBytes {
		return errFormat
	}
	if err := socket.SetAttachment(ctx, attachment); err != nil {
		return err
	}
	return broadcast(ctx, d.state, struct {
		Type           string  `json:"type"`
		CollaboratorID string  `json:"collaboratorId"`
		Cursor         rawJSON `json:"cursor,omitempty"`
		Selection      rawJSON `json:"selection,omitempty"`
	}{"cursor_update", c.ID, c.Cursor, c.Selection}, socket)
}

// SocketClose implements actor.SocketCloseHandler.
func (d *documentEditor) SocketClose(ctx context.Context, _ actor.Socket, _ actor.CloseInfo) error {
	return d.broadcastCollaborators(ctx)
}
