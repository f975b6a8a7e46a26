#include "kahuna/access/users.h"

#include <algorithm>
#include <vector>

#include "kahuna/access/secrets.h"
#include "runtime/bytes.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/users_generated.h"

namespace kahuna::access {
namespace {

using flatbuffers::FlatBufferBuilder;
using flatbuffers::GetString;
using flatbuffers::Offset;

Offset<users::User> put_user(FlatBufferBuilder& builder, const std::string& name,
                             const User& user) {
  std::vector<Offset<users::Token>> tokens;
  for (const auto& [label, digest] : user.tokens) {
    const auto its_label = builder.CreateString(label);
    tokens.push_back(users::CreateToken(builder, its_label, builder.CreateString(digest),
                                        user.expiry_of(label)));
  }
  const auto its_name = builder.CreateString(name), hash = builder.CreateString(user.password_hash);
  const auto roles =
      builder.CreateVectorOfStrings(std::vector<std::string>(user.roles.begin(), user.roles.end()));
  return users::CreateUser(builder, its_name, hash, roles, builder.CreateVector(tokens));
}

Offset<users::Role> put_role(FlatBufferBuilder& builder, const std::string& name,
                             const Grants& grants) {
  std::vector<Offset<users::Grant>> list;
  for (const auto& [prefix, right] : grants)
    list.push_back(
        users::CreateGrant(builder, builder.CreateString(prefix), static_cast<uint8_t>(right)));
  return users::CreateRoleDirect(builder, name.c_str(), &list);
}

}  // namespace

Right right_on(const Grants& grants, std::string_view name) {
  Right highest = Right::kNone;
  for (const auto& [prefix, right] : grants)
    if (name.starts_with(prefix)) highest = std::max(highest, right);
  return highest;
}

Grants Users::grants_of(const std::string& user) const {
  Grants sum;
  const auto add = [&](const std::string& role) {
    if (const auto found = roles.find(role); found != roles.end())
      for (const auto& [prefix, right] : found->second) sum[prefix] = std::max(sum[prefix], right);
  };
  add(std::string(kAnonymous));
  if (const auto found = users.find(user); found != users.end())
    std::ranges::for_each(found->second.roles, add);
  return sum;
}

Users Users::without_secrets() const {
  Users copy = *this;
  for (auto& [name, user] : copy.users) {
    if (!user.password_hash.empty())
      user.password_hash = user.password_hash.size() > kPasswordHashBytes ? "two" : "set";
    for (auto& [label, digest] : user.tokens) digest.clear();
  }
  return copy;
}

std::string encode(const Users& users) {
  return make_body([&](FlatBufferBuilder& builder) {
    std::vector<Offset<users::User>> people;
    std::vector<Offset<users::Role>> roles;
    for (const auto& [name, user] : users.users) people.push_back(put_user(builder, name, user));
    for (const auto& [name, grants] : users.roles) roles.push_back(put_role(builder, name, grants));
    return users::CreateRecordDirect(builder, &people, &roles, users.is_draft);
  });
}

std::optional<Users> decode_users(std::string_view bytes) {
  const auto record = Body<users::Record>::read(bytes);
  if (!record) return std::nullopt;
  Users found{.is_draft = (*record)->is_draft()};
  for (const users::User* stored : all((*record)->users())) {
    User& user = found.users[GetString(stored->name())];
    user.password_hash = GetString(stored->password_hash());
    for (const flatbuffers::String* role : all(stored->roles())) user.roles.insert(role->str());
    for (const users::Token* token : all(stored->tokens())) {
      const std::string label = GetString(token->label());
      user.tokens[label] = GetString(token->digest());
      if (token->expires_ms() != 0) user.token_expiries[label] = token->expires_ms();
    }
  }
  for (const users::Role* stored : all((*record)->roles())) {
    Grants& grants = found.roles[GetString(stored->name())];
    for (const users::Grant* grant : all(stored->grants())) {
      if (grant->right() >= kRightNames.size()) return std::nullopt;
      grants[GetString(grant->prefix())] = Right(grant->right());
    }
  }
  return found;
}

std::string shown(std::string_view text) {
  constexpr size_t kShownBytesMax = 128;
  std::string out = "'";
  for (const unsigned char byte : text.substr(0, kShownBytesMax)) {
    if (byte >= ' ' && byte <= '~')
      out += static_cast<char>(byte);
    else
      out += "\\x" + hex_digits(byte, 2);
  }
  return out + (text.size() > kShownBytesMax ? "...'" : "'");
}

}  // namespace kahuna::access
