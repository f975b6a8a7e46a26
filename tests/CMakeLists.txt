# One program per tests/FOLDER: every .cc in it, linked to the libraries listed in its deps.cmake. That file sets `deps`, and
# optionally `alone`, the files that are compiled singly, and `suite`, the options of cmake/suites.cmake.
file(GLOB folders CONFIGURE_DEPENDS LIST_DIRECTORIES true ${CMAKE_CURRENT_SOURCE_DIR}/*)
foreach(folder ${folders})
  file(GLOB sources CONFIGURE_DEPENDS ${folder}/*.cc)
  if(EXISTS ${folder}/deps.cmake)
    get_filename_component(name ${folder} NAME)
    set(deps)
    set(alone)
    set(suite)
    include(${folder}/deps.cmake)
    if(sources)
      kahuna_test(${name}_tests SOURCES ${sources} DEPENDS ${deps} ALONE ${alone} SUITE LABELS ${name} ${suite})
    endif()
  elseif(sources)
    message(FATAL_ERROR "${folder} has sources but no deps.cmake, so its tests would not run")
  endif()
endforeach()

# No test below depends on a tool that CMake has found: a test whose tool is missing must fail or skip, not vanish.
set(server $<TARGET_FILE:kahuna>)
set(scratch ${CMAKE_CURRENT_BINARY_DIR})
set(pip python3-pip)  # for a system whose python3 is Debian's
set(packaging dpkg-dev file patchelf openssl zstd curl)

# Names tests that another command runs, so that the list of skips shows them.
function(kahuna_left_out name label reason)
  kahuna_command_test(${name} COMMAND sh -c "echo '${reason}' && exit 77" LABELS ${label})
endfunction()

# kahuna_script_test(name FOLDER/script argument… [options]): a script that starts real nodes. Its label is its folder.
# Sanitizers leave out the label release-only.
function(kahuna_script_test name script)
  cmake_path(GET script PARENT_PATH label)
  kahuna_command_test(${name} LABELS ${label} release-only WAITS SLOW TARGETS kahuna SECONDS 20 COMMAND ${script} ${ARGN})
endfunction()

# kahuna_sim_test(name label argument… [options]): a run of `kahuna sim`.
function(kahuna_sim_test name label)
  kahuna_command_test(${name} LABELS ${label} release-only SLOW TIMEOUT 2400 SECONDS 20 COMMAND ${server} sim ${ARGN})
endfunction()

kahuna_left_out(etcd_clients etcd "Go clients, Patroni and the tests of Kubernetes take long: ./dev etcd-clients runs them")
kahuna_left_out(api_examples clients "the examples in Java and Rust take long to build: ./dev api-examples runs them")
kahuna_left_out(planted_bugs sim "they need a build of their own: ./dev mutants and ./dev test --full run them")

# The project's own tools.
kahuna_command_test(coverage COMMAND coverage/lines_test.py LABELS coverage)
kahuna_command_test(runner COMMAND runner/runner_test.py LABELS runner COVERS cmake/suites.cmake SECONDS 20)
kahuna_command_test(words COMMAND lint/words.py LABELS lint release-only COVERS .)
kahuna_command_test(mutant_patches COMMAND mutants/patches_test.py LABELS lint release-only COVERS .)
kahuna_command_test(error_texts COMMAND lint/error_texts.py LABELS lint release-only COVERS .)
kahuna_command_test(draw_order COMMAND lint/draw_order.py LABELS lint release-only COVERS .)
kahuna_command_test(lint_tools COMMAND lint/lint_test.py LABELS lint release-only COVERS .clang-tidy .clang-format ruff.toml
                    PACKAGES clang-format-22 clang-tidy-22 shellcheck python3-pip npm SECONDS 20)
kahuna_script_test(harness harness/harness_test.py ${server})

# The transaction protocol, in a random model.
kahuna_command_test(txn_model COMMAND txn/model.py 1 100 LABELS txn SECONDS 20)
set_tests_properties(txn_model PROPERTIES FAIL_REGULAR_EXPRESSION "[1-9][0-9]* violations")
kahuna_command_test(lock_model COMMAND txn/lock_model.py 1 100 LABELS txn SECONDS 2)
kahuna_command_test(keyspace_model COMMAND txn/keyspace_model.py LABELS txn SECONDS 20)

# The README's commands. They are quick, so `./dev check` tries a real cluster after every change of the server.
kahuna_command_test(readme COMMAND readme/run ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR} LABELS readme release-only WAITS
                    TARGETS kahuna COVERS README.md)
kahuna_script_test(manual readme/manual.py ${server} PACKAGES curl jq openssl
                   COVERS README.md docs clients deploy package.json kahuna/cli kahuna/gateway/operators kahuna/gateway/etcd/metrics.cc)
kahuna_script_test(guides readme/guides.py ${server} COVERS docs/tutorial.md docs/guides kahuna/cli
                   PACKAGES curl jq openssl iproute2 redis-server redis-tools etcd-client)
kahuna_script_test(install_package install/package.py ${PROJECT_BINARY_DIR} PACKAGES ${packaging} mandoc
                   COVERS deploy cmake/manuals.py cmake/install.cmake tests/readme)
kahuna_script_test(install_archive install/archive.py ${PROJECT_BINARY_DIR} PACKAGES ${packaging} ${pip}
                   COVERS clients/python/pyproject.toml deploy/archive tests/readme)
kahuna_script_test(install_library install/library.py ${PROJECT_BINARY_DIR} COVERS examples cmake docs/guides/cpp-library.md)
kahuna_script_test(install_containers install/containers.py ${PROJECT_BINARY_DIR} PACKAGES ${pip} curl COVERS deploy)

# The recorded answers of Kahuna for .NET. The scripts use the keys of another recording, so they get a cluster of their own.
set(rest COVERS kahuna/gateway/rest kahuna/gateway/compat)
set(recordings cluster keys locks sequences sessions own ranges)
list(TRANSFORM recordings REPLACE ".+" "${CMAKE_CURRENT_SOURCE_DIR}/gateway/vectors/\\0.jsonl")
kahuna_script_test(rest gateway/rest.py ${server} ${recordings} ${rest})
kahuna_script_test(rest_scripts gateway/rest.py ${server} ${CMAKE_CURRENT_SOURCE_DIR}/gateway/vectors/scripts.jsonl ${rest} kahuna/script)
kahuna_script_test(rest_orphans gateway/orphans.py ${server} ${rest})
kahuna_script_test(rest_frames gateway/frames.py ${server} ${rest} net/codec/http)
kahuna_script_test(grpc gateway/grpc_calls.py ${server} ${scratch}/gateway-npm PACKAGES npm COVERS kahuna/gateway/grpc kahuna/gateway/compat)
kahuna_script_test(grpc_reflection gateway/reflection.py ${server} ${scratch}/gateway-pip PACKAGES ${pip} COVERS kahuna/gateway/grpc)
kahuna_command_test(api COMMAND gateway/api.py ${server} LABELS gateway WAITS SLOW PACKAGES curl jq COVERS kahuna/gateway/v1 docs/reference/api.md
                    SECONDS 20)
kahuna_script_test(protocols gateway/protocols.py ${server} PACKAGES openssl curl COVERS kahuna/gateway/server)
kahuna_script_test(watches gateway/watches.py ${server} COVERS kahuna/gateway/routes)
kahuna_script_test(conflicts gateway/conflicts.py ${server} COVERS kahuna/txn kahuna/node/ordering kahuna/node/ephemeral kahuna/node/transactions)
kahuna_script_test(results gateway/results.py ${server} COVERS kahuna/partition kahuna/node/ordering kahuna/node/ephemeral kahuna/node/transactions)
kahuna_script_test(operators gateway/operators.py ${server} ${PROJECT_SOURCE_DIR}/deploy COVERS kahuna/gateway/operators deploy)
set(page ${PROJECT_SOURCE_DIR}/kahuna/gateway/operators/page)
kahuna_command_test(dashboard_types COMMAND tsc --noEmit --strict --target es2021 --lib es2021,dom,dom.iterable --moduleResolution node
                    --baseUrl ${NODE_MODULES} ${page}/page.ts ${page}/lookup.ts
                    LABELS gateway release-only PACKAGES node-typescript COVERS kahuna/gateway/operators/page)
kahuna_script_test(greedy_clients memory/greedy.py ${server} LABELS gateway COVERS kahuna/node/ephemeral)
kahuna_script_test(returning_follower memory/returning_follower.py ${server} COVERS kahuna/node/replica kahuna/node/transport)
kahuna_script_test(large_requests memory/large.py ${server} LABELS gateway COVERS kahuna/node/ephemeral)
kahuna_script_test(input input/stories.py ${server} LABELS gateway PACKAGES npm COVERS kahuna/gateway/routes kahuna/gateway/operators)

set(redis COVERS kahuna/gateway/redis kahuna/collections)
kahuna_script_test(redis gateway/resp.py ${server} ${redis})
kahuna_script_test(redis_random gateway/redis_random.py ${server} PACKAGES redis-server ${redis})
kahuna_script_test(redis_messages gateway/redis_messages.py ${server} PACKAGES redis-server ${redis})
kahuna_script_test(redis_failures gateway/redis_failures.py ${server} ${redis})
kahuna_script_test(redis_ports gateway/redis_ports.py ${server} ${redis})
kahuna_script_test(shared_keys gateway/shared_keys.py ${server} COVERS kahuna/gateway kahuna/partition)
kahuna_script_test(redis_clients redis_clients/run.py ${server} ${scratch}/redis-clients --quick LABELS gateway TIMEOUT 1800
                   PACKAGES redis-tools ${pip} npm default-jdk-headless maven ruby-sidekiq php-cli php-predis)

foreach(story recorded statements failures keyspaces edges operating protected)
  kahuna_script_test(etcd_${story} etcd/${story}.py ${server} PACKAGES etcd-client curl openssl COVERS kahuna/gateway/etcd kahuna/keyspace kahuna/accounts)
endforeach()
foreach(story phases members usage)
  kahuna_script_test(operations_${story} operations/${story}.py ${server} COVERS kahuna/node/operations kahuna/node/cluster)
endforeach()
kahuna_script_test(operations_clients operations/clients.py ${server} COVERS kahuna/node/admission kahuna/node/handlers kahuna/cli/data)
kahuna_script_test(operations_history operations/history.py ${server} COVERS kahuna/node/operations kahuna/node/clock kahuna/partition kahuna/cli/data)
kahuna_script_test(operations_full_disks operations/full_disks.py ${server} COVERS kahuna/node/replica kahuna/engine)
kahuna_script_test(operations_stalled_disks operations/stalled_disks.py ${server} COVERS kahuna/node/replica kahuna/engine)
kahuna_script_test(operations_schedule operations/schedule.py ${server} PACKAGES curl zstd COVERS kahuna/backup kahuna/gateway/backups)
kahuna_script_test(backup_undo backup/undo.py ${server} PACKAGES etcd-client COVERS kahuna/undo kahuna/backup)
kahuna_script_test(backup_follow backup/follow.py ${server} PACKAGES redis-server openssl COVERS kahuna/follow kahuna/cli/import kahuna/gateway/redis)
kahuna_script_test(backup_dotnet backup/dotnet.py ${server} COVERS kahuna/cli/import)
kahuna_script_test(backup_rdb backup/rdb.py ${server} PACKAGES redis-server COVERS kahuna/rdb kahuna/importer kahuna/cli/data fuzz/corpus/rdb)
kahuna_script_test(operations_routine operations/routine.py ${server} PACKAGES rocksdb-tools
                   COVERS kahuna/node/api/maintenance kahuna/node/scrub kahuna/backup kahuna/cli/verbs)
kahuna_script_test(operations_bulk operations/bulk.py ${server} COVERS kahuna/undo kahuna/importer kahuna/cli/import)
kahuna_script_test(operations_clocks operations/clocks.py ${server} COVERS kahuna/node/cluster kahuna/backup kahuna/gateway/operators)
kahuna_script_test(operations_copies operations/copies.py ${server} COVERS kahuna/node/cluster kahuna/node/peers)
kahuna_script_test(operations_two_clusters operations/two_clusters.py ${server} COVERS kahuna/node/peers kahuna/cli/data)
kahuna_script_test(operations_port_forward operations/port_forward.py ${server} COVERS kahuna/client kahuna/node/routing)
kahuna_script_test(backup backup/stories.py ${server} PACKAGES curl openssl redis-tools etcd-client zstd COVERS kahuna/backup)
kahuna_script_test(backup_recover backup/recover.py ${server} COVERS kahuna/backup)
kahuna_script_test(backup_buckets backup/buckets.py ${server} PACKAGES openssl COVERS kahuna/backup)
kahuna_script_test(backup_credentials backup/credentials.py ${server} PACKAGES iproute2 COVERS kahuna/backup/s3)
foreach(story rights certificates browsers entry)
  kahuna_script_test(security_${story} security/${story}.py ${server} PACKAGES openssl curl
                     COVERS kahuna/access kahuna/node/auth docs/guides/security.md)
endforeach()
kahuna_script_test(security_transitions security/transitions.py ${server} PACKAGES openssl etcd-client
                   COVERS kahuna/access kahuna/node/auth kahuna/gateway/etcd docs/guides/security.md tests/etcd/caller.py)

set(upgrade COVERS schemas runtime/levels.h tests/etcd/caller.py)
foreach(commit 7ba4d46 ec29909 57fcf90 c04ad0b 961ec42)
  kahuna_script_test(released_full_stop_${commit} released/full_stop_test.py ${server} ${commit} PACKAGES zstd iproute2
                     ${upgrade} kahuna/journal kahuna/partition/format)
endforeach()
kahuna_script_test(released_refusals released/refusals_test.py ${server} PACKAGES zstd iproute2 ${upgrade} kahuna/node/peers)
kahuna_script_test(released_mixed released/mixed_upgrade.py ${server} PACKAGES zstd ${upgrade})
kahuna_script_test(released_contended released/contended_upgrade.py ${server} PACKAGES zstd ${upgrade})
kahuna_script_test(released_routine released/routine.py ${server} PACKAGES zstd openssl COVERS kahuna/node/auth kahuna/node/peers)
kahuna_script_test(released_loads released/loads_test.py ${server})
kahuna_left_out(released_python_client released "the Python tests of the last release take minutes: ./dev test --full runs them")

set(packages_of_python ${pip})
set(packages_of_typescript npm)
foreach(language python typescript go)
  kahuna_script_test(clients_${language} clients/run.py ${server} ${language} TIMEOUT 1800 PACKAGES openssl curl ${packages_of_${language}}
                     COVERS clients/${language} clients/${language}/README.md README.md examples schemas package.json)
endforeach()
set(driver_tests_of_python application/run.py)
set(driver_tests_of_typescript application/node/run.py)
foreach(language python typescript)
  kahuna_command_test(application_${language} COMMAND ${driver_tests_of_${language}} ${server} ${scratch}/application-packages
                      LABELS application WAITS SLOW TIMEOUT 1800 SECONDS 200 PACKAGES ${packages_of_${language}}
                      COVERS clients/${language} examples/bugs sim/application tests/application docs/guides/test-python.md docs/guides/test-node.md)
endforeach()
add_executable(behaviours_driver clients/drivers/driver.cc)
target_link_libraries(behaviours_driver PRIVATE kahuna::client)
target_precompile_headers(behaviours_driver REUSE_FROM kahuna_precompiled)
kahuna_script_test(clients_behaviours clients/behaviours.py ${server} $<TARGET_FILE:behaviours_driver> PACKAGES npm COVERS clients kahuna/client)
kahuna_script_test(clients_slow_link clients/slow_link.py ${server} PACKAGES npm COVERS clients)
kahuna_script_test(clients_balanced clients/balanced.py ${server} PACKAGES npm COVERS clients)

kahuna_command_test(report COMMAND report/run ${server} LABELS sim report WAITS SLOW PACKAGES chromium COVERS sim/run)
kahuna_command_test(check COMMAND check/run ${server} LABELS sim check)
kahuna_command_test(stopped_minimiser COMMAND sim_judge/stopped_minimiser ${server} LABELS sim COVERS sim/cli)
# The twins check the first 60 seeds.
kahuna_sim_test(sim_campaign sim --seeds 61..400 --coverage SECONDS 300)
set_tests_properties(sim_campaign PROPERTIES FAIL_REGULAR_EXPRESSION "NEVER probe call:[^r]")  # sim/cli/public_calls.h
kahuna_sim_test(sim_twins sim --twin --seeds 1..60 SECONDS 100)
# More seeds than tests/sim_judge gives each scenario.
foreach(scenario store-partial-rot store-read-errors disk-full-shutdown)
  kahuna_sim_test(sim_rocks_scenario_${scenario} sim --scenario ${scenario} --seeds 1..8 --jobs 1 COVERS kahuna/engine)
endforeach()
kahuna_sim_test(sim_etcd sim --workload etcd --seeds 1..40 --jobs 1 COVERS kahuna/gateway/etcd kahuna/keyspace sim/etcd)
kahuna_sim_test(sim_etcd_twins sim --workload etcd --twin --seeds 1..4 --jobs 1 --spec repartitions=on COVERS sim/etcd)
kahuna_sim_test(sim_redis sim --workload redis --seeds 1..80 --jobs 1 --coverage ${redis} sim/frontends)
set_tests_properties(sim_redis PROPERTIES FAIL_REGULAR_EXPRESSION "NEVER probe call:redis")
kahuna_sim_test(sim_redis_twins sim --workload redis --twin --seeds 1..4 --jobs 1 COVERS sim/frontends)
kahuna_sim_test(sim_records sim --workload records --twin --seeds 1..12 --time 8s --jobs 1 COVERS kahuna/txn sim/records)
kahuna_sim_test(sim_contention sim --workload contention --twin --seeds 1..4 --time 8s --jobs 1 COVERS kahuna/txn sim/contention)
kahuna_sim_test(sim_contention_progress sim --spec focus=contention --seeds 1..8 --time 30s --jobs 1 COVERS kahuna/txn sim/contention)
kahuna_sim_test(security_twins security --twin --scenario auth-http --seeds 1..2 COVERS kahuna/access kahuna/node/auth)
kahuna_sim_test(backup_sim backup --seeds 1..10 --workload register,backups --groups 4 --rate 100 --spec repartitions=on COVERS kahuna/backup)
