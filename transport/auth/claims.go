package auth

import (
	"encoding/json"
	"strconv"
	"strings"
)

// claimValues holds claims as rules see them. Each claim is a list of strings: a scalar is a list of
// one, and the members of an object are named "parent.member".
type claimValues map[string][]string

func flattenClaims(claims map[string]any) claimValues {
	values := make(claimValues, len(claims))
	for name, claim := range claims {
		if members, ok := claim.(map[string]any); ok {
			for member, list := range flattenClaims(members) {
				if _, shadowed := claims[name+"."+member]; !shadowed {
					values[name+"."+member] = list
				}
			}
			continue
		}
		values[name] = appendClaim(nil, claim)
	}
	if scope, ok := claims["scope"].(string); ok {
		values["scope"] = strings.Fields(scope) // RFC 8693, section 4.2
	}
	return values
}

func appendClaim(list []string, claim any) []string {
	switch claim := claim.(type) {
	case string:
		return append(list, claim)
	case json.Number:
		return append(list, claim.String())
	case bool:
		return append(list, strconv.FormatBool(claim))
	case []any:
		for _, element := range claim {
			list = appendClaim(list, element)
		}
	}
	return list
}
