// An admin command about users and roles.
#pragma once

#include "kahuna/access/users.h"
#include "runtime/error.h"
#include "runtime/ids.h"

namespace kahuna::access {

inline constexpr uint8_t kAdminCommandKind = 70;  // among the kinds of requests

struct AdminCommand {
  // The numbers are part of the protocol.
  enum class What : uint8_t {
    kList = 0,
    kAddUser = 1,  // `secret`: a password hash (secrets.h), or empty
    kDeleteUser = 2,
    kSetPassword = 3,  // `secret`: as with kAddUser
    kGrantRole = 4,    // `item`: the role
    kRevokeRole = 5,
    kAddToken = 6,  // `item`: its label; `secret`: its digest
    kDeleteToken = 7,
    kAddRole = 8,
    kDeleteRole = 9,
    kGrantRight = 10,  // `item`: the prefix
    kRevokeRight = 11,
    kCompare = 12,      // between nodes, about `revision` (kahuna/node/auth/directory.h)
    kEnforce = 13,      // ends the draft (users.h, UR4)
    kAddPassword = 14,  // as kSetPassword, but the present password stays valid too
    kDropOldPassword = 15,
    kAddExpiringToken = 16  // as kAddToken, with `ttl_ms`. A node of 0.5.0 refuses it
  };
  What what = What::kList;
  std::string name;  // of the user or role
  std::string item, secret;
  Right right = Right::kNone;
  Revision revision;
  bool is_draft = false;  // the node that took the command enforces no users
  int64_t ttl_ms = 0;
  int64_t now_ms = 0;  // since 1970, by that node
};

inline constexpr size_t kUserNameBytesMax = 256;
// Validates the name of a user or a role. kInvalid states the rule.
Result<> check_user_name(std::string_view name);

std::string encode(const AdminCommand& command);
Result<AdminCommand> decode_admin_command(std::string_view bytes);

// The command in the syntax of the command line, without secrets.
std::string describe(const AdminCommand& command);

// The users after the change. kInvalid says why it cannot be made.
Result<Users> apply_command(Users users, const AdminCommand& command);

}  // namespace kahuna::access
