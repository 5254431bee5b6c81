package sqlite

import (
	"strings"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/util/sql3util"
)

// reservedPrefix starts the table names that classes may not use.
const reservedPrefix = "_cf_"

// authorizer confines statements to the object's database and denies transaction control.
type authorizer struct {
	session *sessionState // records pragma assignments
	off     bool          // allow everything
	reason  error         // specific error for the last denial, if any
}

func (a *authorizer) allow(action sqlite3.AuthorizerActionCode, first, second, schema, _ string) sqlite3.AuthorizerReturnCode {
	if a.off {
		return sqlite3.AUTH_OK
	}
	switch action {
	case sqlite3.AUTH_TRANSACTION, sqlite3.AUTH_SAVEPOINT:
		a.reason = ErrTransaction
		return sqlite3.AUTH_DENY
	case sqlite3.AUTH_ATTACH, sqlite3.AUTH_DETACH, // VACUUM uses ATTACH
		sqlite3.AUTH_CREATE_TEMP_INDEX, sqlite3.AUTH_CREATE_TEMP_TABLE, sqlite3.AUTH_CREATE_TEMP_TRIGGER, sqlite3.AUTH_CREATE_TEMP_VIEW:
		return sqlite3.AUTH_DENY
	case sqlite3.AUTH_PRAGMA:
		return a.pragma(strings.ToLower(first), second)
	case sqlite3.AUTH_FUNCTION:
		return sqlite3.AUTH_OK
	case sqlite3.AUTH_READ, sqlite3.AUTH_UPDATE: // ALTER TABLE must read and update the temp schema; second names a column here
		return allowIf(!reserved(first))
	default:
		return allowIf(!reserved(first) && !reserved(second) && schema != "temp")
	}
}

func allowIf(allowed bool) sqlite3.AuthorizerReturnCode {
	if allowed {
		return sqlite3.AUTH_OK
	}
	return sqlite3.AUTH_DENY
}

func reserved(name string) bool {
	return len(name) >= len(reservedPrefix) && strings.EqualFold(name[:len(reservedPrefix)], reservedPrefix)
}

// pragma allows introspection and settings that affect only this object's statements.
func (a *authorizer) pragma(name, value string) sqlite3.AuthorizerReturnCode {
	switch name {
	case "table_list", "table_info", "table_xinfo", "index_list", "index_info", "index_xinfo", "foreign_key_list",
		"foreign_key_check", "quick_check", "integrity_check", "optimize", "function_list", "collation_list":
		return sqlite3.AUTH_OK
	case "foreign_keys", "case_sensitive_like", "ignore_check_constraints", "legacy_alter_table", "recursive_triggers",
		"reverse_unordered_selects":
		if value != "" {
			if a.session.pragmas == nil {
				a.session.pragmas = make(map[string]string)
			}
			a.session.pragmas[name] = value
		}
		return sqlite3.AUTH_OK
	case "defer_foreign_keys":
		if value != "" {
			a.session.deferral.all, _ = sql3util.ParseBool(value) // like SQLite, treat invalid values as false
		}
		return sqlite3.AUTH_OK
	case "page_size":
		return allowIf(value == "")
	case "data_version": // used by FTS5
		return sqlite3.AUTH_OK
	default:
		return sqlite3.AUTH_DENY
	}
}
