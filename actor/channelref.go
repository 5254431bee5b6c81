package actor

import (
	"context"
	"fmt"
	"reflect"
)

// A ChannelRef is the name of a [Channel] whose publications and states are values of type T, encoded as
// JSON. Declare it as a constant, and use it in the publisher and in the class that subscribes its sockets:
//
//	const chat actor.ChannelRef[Line] = "chat"
//
//	position, err := chat.Publish(ctx, state, line, actor.PublishOptions{History: 100})
//
//	err := chat.Subscribe(ctx, socket, state.Object("Hall", "main"), actor.SubscribeOptions{})
//
// List it in [Class.Channels] to give clients its type. For other operations, use state.Channel(chat.Name()).
type ChannelRef[T any] string

// AnyChannel is a [ChannelRef] of any type.
type AnyChannel interface {
	// Name returns the channel's name.
	Name() string
	// Type returns the type of its publications and states.
	Type() reflect.Type
}

// Name implements [AnyChannel].
func (c ChannelRef[T]) Name() string { return string(c) }

// Type implements [AnyChannel].
func (c ChannelRef[T]) Type() reflect.Type { return reflect.TypeFor[T]() }

// For returns the channel "NAME/KEY" of the same type, such as one player's view of a game. Listing c in
// [Class.Channels] covers all such channels.
func (c ChannelRef[T]) For(key string) ChannelRef[T] { return c + "/" + ChannelRef[T](key) }

// Publish is [Channel.Publish] for this channel of the object that owns state.
func (c ChannelRef[T]) Publish(ctx context.Context, state State, value T, opt PublishOptions) (Position, error) {
	message, err := c.encode(value)
	if err != nil {
		return Position{}, err
	}
	return state.Channel(string(c)).Publish(ctx, message, opt)
}

// PublishState is [Channel.PublishState] for this channel of the object that owns state.
func (c ChannelRef[T]) PublishState(ctx context.Context, state State, value T, opt StateOptions) error {
	message, err := c.encode(value)
	if err != nil {
		return err
	}
	return state.Channel(string(c)).PublishState(ctx, message, opt)
}

// Subscribe is [Socket.Subscribe] for this channel of the publisher, or of the socket's object if publisher is nil.
func (c ChannelRef[T]) Subscribe(ctx context.Context, socket Socket, publisher Stub, opt SubscribeOptions) error {
	return socket.Subscribe(ctx, publisher, string(c), opt)
}

func (c ChannelRef[T]) encode(value T) (Message, error) {
	data, err := encodeJSON(&value)
	if err != nil {
		return Message{}, fmt.Errorf("actor: encode a value for channel %q: %w", string(c), err)
	}
	return Message{Kind: Text, Data: data}, nil
}
