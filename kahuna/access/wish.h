// The path under which released programs include admin_command.h.
#pragma once

#include "kahuna/access/admin_command.h"
