/** A RabbitMQ setting means the same in rabbitmq.conf, in both files of Erlang terms, and in Erlang's arguments. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { join, sep } from "node:path";
import { describe, expect, it } from "vitest";
import { config, type Env, error } from "./config/parsed.ts";
import { Site } from "./site.ts";

const site = new Site("rabbitmq-terms");
const ARGUMENTS = "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS";
const TLS = "listeners.ssl.default = 5671\nssl_options.certfile = /c.pem\n";
const CLIENTS = `${TLS}ssl_options.verify = verify_peer\nssl_options.cacertfile = /ca.pem\n`;
const OAUTH = `auth_backends.1 = internal\nauth_backends.2 = oauth2
  auth_oauth2.resource_server_id = m.q\nauth_oauth2.issuer = https://id.example\n`;

/** The image with these mounted files and variables. `@USERS` and `@EMPTY` stand for files of definitions. */
function image(sources: Readonly<Record<string, string | Buffer>>): Env {
  const etc = mkdtempSync(join(site.folder, "etc"));
  writeFileSync(join(site.folder, "USERS"), '{"users":[{"name":"ada"}]}');
  writeFileSync(join(site.folder, "EMPTY"), "{}");
  const env: Record<string, string> = { AMQP_PROFILE: "rabbitmq", AMQP_HOST: "0.0.0.0", AMQP_OPS_HOST: "0.0.0.0" };
  for (const [name, source] of Object.entries(sources)) {
    const content =
      typeof source === "string" ? source.replace(/@(?=[A-Z])/g, `${site.folder.replaceAll(sep, "/")}/`) : source;
    if (/^[A-Z]/.test(name)) env[name] = String(content);
    else writeFileSync(join(etc, name), content);
  }
  return { ...env, AMQP_IMAGE_DEFAULTS: "1", ETC_RABBITMQ: etc };
}

/** The configuration without origins, warnings and salted hashes. */
function meaning(env: Env): unknown {
  return JSON.parse(
    JSON.stringify(config([], env), (key, value) => (/^(from|warnings|passwordHash)$/.test(key) ? undefined : value)),
  );
}

/** A term as `application name value`, the same setting as keys, and further keys that both need. */
const APPLIED: readonly [term: string, keys: string, beside?: string][] = [
  ['rabbit load_definitions "@USERS"', "load_definitions = @USERS"],
  ['rabbitmq_management load_definitions "@USERS"', "management.load_definitions = @USERS"],
  [
    'rabbit definitions [{import_backend,rabbit_definitions_import_local_filesystem},{local_path,"@USERS"}]',
    "definitions.local.path = @USERS",
  ],
  ["rabbit cluster_nodes {['rabbit@a',rabbit@b],disc}", "cluster_formation.classic_config.nodes.1 = rabbit@a"],
  [
    "rabbit cluster_formation [{peer_discovery_backend,rabbit_peer_discovery_consul}]",
    "cluster_formation.peer_discovery_backend = consul",
  ],
  ["rabbitmq_management login_session_timeout 5", "management.login_session_timeout = 5"],
  ['rabbitmq_management strict_transport_security "max-age=5"', "management.hsts.policy = max-age=5"],
  [
    'rabbit default_limits [{vhosts,[{<<"a">>,[{<<"pattern">>,"^a"},{<<"max_queues">>,5}]}]}]',
    "default_limits.vhosts.a.pattern = ^a\ndefault_limits.vhosts.a.max_queues = 5",
  ],
  ['rabbit default_policies [{operator,[{<<"a">>,[{<<"expires">>,5}]}]}]', "default_policies.operator.a.expires = 5"],
  ["rabbit vhost_max 5", "vhost_max = 5"],
  ["rabbit cluster_queue_limit 5", "cluster_queue_limit = 5"],
  ["rabbit prevent_startup_if_node_was_reset true", "prevent_startup_if_node_was_reset = true"],
  ['rabbitmq_amqp1_0 default_vhost <<"shop">>', "amqp1_0.default_vhost = shop"],
  [
    "rabbit definitions [{skip_if_unchanged,true}]",
    "definitions.skip_if_unchanged = true",
    "load_definitions = @USERS\n",
  ],
  ["rabbit anonymous_login_user none", "anonymous_login_user = none"],
  ["rabbitmq_amqp1_0 default_user none", "amqp1_0.default_user = none"],
  ['rabbit default_user <<"app">>', "default_user = app"],
  ['rabbit default_permissions [<<".*">>,<<"^$">>,<<".*">>]', "default_permissions.write = ^$"],
  ["rabbit default_user_tags [monitoring]", "default_user_tags.monitoring = true"],
  ["rabbit default_user_tags []", "default_user_tags.administrator = false"],
  [
    'rabbit loopback_users [\n<<"guest">>,<<"a.b">>]',
    "loopback_users.guest = true\nloopback_users.a\\.b = true",
    "default_user = app\n",
  ],
  ["rabbit loopback_users []", "loopback_users = none", "load_definitions = @USERS\n"],
  ['rabbit tcp_listeners [{"127.0.0.1",5673}]', "listeners.tcp.a = 127.0.0.1:5673", "listeners.tcp.a = 1\n"],
  ["rabbit tcp_listeners [{{0,0,0,0,0,0,0,1},5673,inet6}]", "listeners.tcp.a = ::1:5673"],
  ["rabbit tcp_listeners []", "listeners.tcp = none", TLS],
  ["rabbit auth_mechanisms ['EXTERNAL']", "auth_mechanisms.1 = EXTERNAL", CLIENTS],
  [
    "rabbit auth_backends [rabbit_auth_backend_internal,{rabbit_auth_backend_oauth2,rabbit_auth_backend_internal}]",
    "auth_backends.2.authz = internal",
    OAUTH,
  ],
  ["rabbit consumer_timeout undefined", "consumer_timeout = infinity", "consumer_timeout = 1000\n"],
  ["rabbit connection_max 1_000", "max_connections = 1000"],
  ["rabbit channel_max 16#10", "max_channels_per_connection = 16"],
  ["rabbit default_queue_type rabbit_quorum_queue", "default_queue_type = quorum"],
  ['rabbitmq_trust_store directory "/trusted"', "trust_store.directory = /trusted", CLIENTS],
  ["rabbitmq_management disable_basic_auth true", "management.disable_basic_auth = true", OAUTH],
  [
    'rabbitmq_management tcp_config [{ip,"127.0.0.1"},{cowboy_opts,[{compress,true}]}]',
    "management.tcp.ip = 127.0.0.1",
  ],
  [
    'rabbitmq_management listener [{ssl,true},{ssl_opts,[{certfile,"/c"},{cacertfile,"/ca"},{verify,verify_peer}]}]',
    "management.ssl.port = 15672\nmanagement.ssl.certfile = /c\nmanagement.ssl.cacertfile = /ca\nmanagement.ssl.verify = verify_peer",
  ],
  ['rabbitmq_management ssl_config [{certfile,"/c"}]', "management.ssl.port = 15671\nmanagement.ssl.certfile = /c"],
  [
    'rabbitmq_management oauth_resource_servers #{<<"m.q">>=>[{oauth_client_id,"page"}]}',
    "management.oauth_client_id = page",
    `${OAUTH}management.oauth_enabled = true\n`,
  ],
  ["rabbitmq_prometheus tcp_config [{ip,{127,0,0,1}},{port,15692}]", "prometheus.tcp.ip = 127.0.0.1"],
  ['rabbitmq_prometheus tcp_config [{ip,"127.0.0.1"}]', "prometheus.tcp.listener = 127.0.0.1:15692"],
];

const REFUSED: typeof APPLIED = [
  ['rabbitmq_trust_store directory "/trusted"', "trust_store.directory = /trusted", TLS],
  ["rabbitmq_management disable_basic_auth true", "management.disable_basic_auth = true"],
  ["rabbit proxy_protocol true", "proxy_protocol = true"],
  ["rabbit credential_validator [{min_length,20}]", "credential_validator.min_length = 20"],
  ["rabbit auth_backends [rabbit_auth_backend_ldap]", "auth_backends.1 = ldap"],
  ['rabbit definitions [{url,"https://a.example"}]', "definitions.https.url = https://a.example"],
  [
    'rabbitmq_management load_definitions "@USERS"',
    "management.load_definitions = @USERS",
    "load_definitions = @EMPTY\n",
  ],
  [
    "rabbitmq_management restrictions [{operator_policy_changes,[{disabled,true}]}]",
    "management.restrictions.operator_policy_changes.disabled = true",
  ],
  ["rabbitmq_management require_auth_for_api_reference true", "management.require_auth_for_api_reference = true"],
  ["rabbitmq_web_dispatch auth_backends [rabbit_auth_backend_oauth2]", "http_dispatch.auth_backends.1 = oauth2", OAUTH],
  [
    "rabbitmq_web_dispatch auth_backends [{rabbit_auth_backend_ldap,internal}]",
    "http_dispatch.auth_backends.1.authn = ldap",
  ],
  ["rabbitmq_prometheus authentication [{enabled,true}]", "prometheus.authentication.enabled = true"],
  ["rabbitmq_prometheus ssl_config [{port,15691}]", "prometheus.ssl.port = 15691"],
];

describe.each(["advanced.config", "rabbitmq.config", ARGUMENTS])("in %s", (place) => {
  function withTerm(term: string, conf: string = "", more: Env = {}): Env {
    const text = place === ARGUMENTS ? `+S 2:2 -${term}` : term.replace(/(\S+) (\S+) (.*)/s, "[{$1, [{$2, $3}]}].");
    return image({ [place]: text, "rabbitmq.conf": conf, ...more });
  }

  it.each(APPLIED)("%j means %j", (term, keys, beside = "") => {
    const expected = meaning(image({ "rabbitmq.conf": beside + keys }));
    expect(expected).not.toEqual(meaning(image({ "rabbitmq.conf": beside })));
    expect(meaning(withTerm(term, beside))).toEqual(expected);
  });

  it.each(REFUSED)("%s stops the start as %s does", (term, keys, beside = "") => {
    const reason = error([], image({ "rabbitmq.conf": beside + keys })).replace(/^.*conf:\d+/, "");
    expect(error([], withTerm(term, beside))).toContain(place + reason);
  });

  it.each([
    ["rabbit allowed_networks [hunter2]", "is unknown"],
    ['rabbit load_definition "hunter2"', "is unknown"],
    ["rabbitmq_firewall enabled true", "is unknown"],
    ["rabbit rabbitmq_management [{disable_basic_auth,false}]", "is unknown"],
    ["rabbitmq_management disable_basic_auth [true]", "is unknown"],
    ['rabbit default_pass {encrypted,<<"hunter2">>}', "unknown form"],
    ['rabbit default_pass <<"hunter2",0>>', "unknown form"],
    ['rabbit loopback_users [os:getenv("hunter2")]', "unknown form"],
    ["rabbit auth_backends []", "unknown form"],
    ["rabbit auth_mechanisms []", "restricts access"],
    ["rabbit tcp_listen_options [binary,{ip,{127,0,0,1}}]", "address in the listener"],
    ["ssl protocol_version ['tlsv1.3']", "ssl_options.versions"],
  ])("%s stops the start, and shows no value", (term, reason) => {
    const text = error([], withTerm(term, TLS));
    expect(text).toContain(reason);
    expect(text).not.toContain("hunter2");
  });

  it.each([
    "rabbit log [{console,[{level,debug}]}]",
    "rabbit disk_free_limit {mem_relative, 1.0e0}",
    "rabbit cluster_nodes {[],disc}",
    "rabbit cluster_formation [{peer_discovery_backend,rabbit_peer_discovery_classic_config},{lock_retry,{1,2}}]",
    "rabbit cluster_partition_handling autoheal",
    "rabbit vhost_max infinity",
    "rabbit default_limits [{vhosts,[]}]",
    "rabbit tcp_listen_options [binary,{linger,{true,0}},{raw,6,18,<<5000:64/native>>}]",
    "rabbit vm_memory_high_watermark {absolute,2*(1024*1024)}",
    "amqp_client ssl_options [{match_fun,public_key:pkix_verify_hostname_match_fun(https)}]",
    'amqp_client ssl_options [{verify_fun,fun(A) -> case A of "end" -> {valid,A} end end}]',
    "rabbit proxy_protocol false",
    "rabbit credential_validator [{validation_backend,rabbit_credential_validator_accept_everything}]",
    "rabbitmq_management load_definitions none",
    "rabbitmq_management listener [{port,15672},{ssl,false}]",
    "rabbitmq_web_dispatch auth_backends [rabbit_auth_backend_internal]",
    'rabbitmq_mqtt default_user <<"device">>',
    "rabbitmq_stream tcp_listeners [5552]",
    "kernel inet_dist_use_interface {127,0,0,1}",
    'lager colors [{info,"\\e[1m\\x1b"},{level,-1},{separator,$,}]',
    "ssl versions ['tlsv1.2','tlsv1.1']",
  ])("%s changes nothing", (term) => {
    expect(meaning(withTerm(term, TLS))).toEqual(meaning(image({ "rabbitmq.conf": TLS })));
  });

  it("a login or a restriction also counts without the profile", () => {
    const open = { AMQP_PROFILE: "", AMQP_ALLOW_ANONYMOUS: "1" };
    expect(config([], withTerm("rabbit heartbeat 5", "", open)).auth.kind).toBe("none");
    expect(config([], withTerm('rabbit load_definitions "@USERS"', "", open)).auth.kind).toBe("users");
    const own = { AMQP_PROFILE: "", AMQP_USER: "app:secret" };
    expect(error([], withTerm("rabbit proxy_protocol true", "", own))).toContain("needs the RabbitMQ profile");
  });
});

it.each([
  "-rabbit load_definitions @USERS",
  `-rabbit load_definitions '"@USERS"'`,
  '"-rabbit load_definitions \\"@USERS\\""',
  `-setcookie a"b -rabbit log_levels [{connection, error}] load_definitions '@USERS' +A 4`,
])("the arguments %s load the definitions", (line) => {
  expect(config([], image({ [ARGUMENTS]: line })).auth).toEqual({ kind: "users", users: [] });
});

it("a later source overrides an earlier one", () => {
  const sources = Object.entries({
    "rabbitmq.conf": "heartbeat = 1",
    "advanced.config": "[{rabbit, [{heartbeat, 2}]}].",
    "rabbitmq.config": "[{rabbit, [{heartbeat, 3}]}].",
    [ARGUMENTS]: "-rabbit heartbeat 4",
  });
  for (const count of [1, 2, 3, 4])
    expect(config([], image(Object.fromEntries(sources.slice(0, count)))).limits.heartbeat).toBe(count);
});

it("RABBITMQ_CONFIG_FILE names a file of terms without its extension, and a harmless term warns", () => {
  writeFileSync(join(site.folder, "old.config"), "% old\r[{rabbit, [{heartbeat, 3}, {hipe_compile, true}]}].");
  expect(config([], { AMQP_PROFILE: "rabbitmq", RABBITMQ_CONFIG_FILE: join(site.folder, "old") })).toMatchObject({
    limits: { heartbeat: 3 },
    warnings: [expect.stringMatching(/^rabbit.hipe_compile in .* has no effect$/)],
  });
});

it.each<[string, string, string | Buffer]>([
  ["enabled_plugins", "verify_peer", "[rabbitmq_management,rabbitmq_trust_store]."],
  ["enabled_plugins", "verify_peer", Buffer.from("\uFEFF[rabbitmq_trust_store].", "utf16le")],
  ["RABBITMQ_ENABLED_PLUGINS", "verify_peer", "rabbitmq_trust_store"],
  ["RABBITMQ_SERVER_START_ARGS", "restricts access", "-rabbit proxy_protocol true"],
  [ARGUMENTS, "with -config", "-config /etc/more"],
  ["rabbitmq-env.conf", "is not run", "export RABBITMQ_NODE_IP_ADDRESS=127.0.0.1"],
  ["rabbitmq-env.conf", "is not run", "CONFIG_FILE=/etc/other"],
  ["rabbitmq-env.conf", "is not run", 'MORE="$MORE \\\n -rabbit load_definitions \\"/d.json\\""'],
  ["rabbitmq-env.conf", "is not run", "SERVER_START_ARGS='-rabbit ssl_options [{crl_check,true}]'"],
  ["advanced.config", "not a list of pairs", '["/etc/more.config"].'],
  ["advanced.config", "after the final term at line 2", "[].\n[{rabbit, [{proxy_protocol, true}]}]."],
  ["advanced.config", "unclosed string at line 2", `[\n"${'\\"'.repeat(100_000)}`],
  ["advanced.config", "nested terms", "[".repeat(100_000)],
  ["advanced.config", "more than 20000 terms", `[${"a,".repeat(100_000)}a].`],
  ["advanced.config", "more than 1048576 bytes", `${" ".repeat(2 ** 20)}[].`],
  ["rabbitmq.conf", "more than 1048576 bytes", `#${" ".repeat(2 ** 20)}`],
])("%s stops the start with %j", (place, reason, content) => {
  expect(error([], image({ "rabbitmq.conf": TLS, [place]: content }))).toContain(reason);
});

it.each([
  ["enabled_plugins", "[rabbitmq_trust_store, rabbitmq_mqtt]."],
  ["rabbitmq-env.conf", '# DEFAULT_USER=a\nNODENAME="rabbit@$(hostname -s)"\nSERVER_ERL_ARGS="+K true -kernel a b"'],
  ["advanced.config", "% empty"],
  ["rabbitmq.config", ""],
  ["rabbitmq.config", "[{rabbit, []}, {rabbitmq_shovel, [{shovels, []}]}, {other, []}]."],
])("%s with %j changes nothing", (place, content) => {
  expect(meaning(image({ "rabbitmq.conf": CLIENTS, [place]: content }))).toEqual(
    meaning(image({ "rabbitmq.conf": CLIENTS })),
  );
});

const NODE = "cluster_formation.classic_config.nodes.1 = rabbit@one";

it.each<[Env, boolean]>([
  [{ "rabbitmq.conf": NODE, RABBITMQ_NODENAME: "rabbit@two" }, true],
  [{ "rabbitmq.conf": NODE, RABBITMQ_NODENAME: "rabbit@one" }, false],
  [{ "rabbitmq.conf": NODE, "rabbitmq-env.conf": "NODENAME=rabbit@one" }, false],
  [{ "rabbitmq.conf": NODE, NATS_URL: "nats://a", AMQP_USER: "a:b" }, false],
  [{ "rabbitmq.conf": NODE, AMQP_PROFILE: "", AMQP_USER: "a:b" }, true],
  [{ "rabbitmq.conf": NODE, "advanced.config": "[{rabbit, [{cluster_nodes, {[], disc}}]}]." }, false],
  [{ "rabbitmq.config": "[{autocluster, [{backend, k8s}]}]." }, true],
  [{ "rabbitmq-env.conf": 'SERVER_START_ARGS="-rabbit cluster_nodes [rabbit@one]"' }, true],
  [{ RABBITMQ_CLUSTER_NODE_NAME: "rabbit@one" }, true],
  [{ enabled_plugins: "[rabbitmq_peer_discovery_k8s]." }, false],
])("%j would leave a separate broker: %s", (sources, isSeparate) => {
  expect(config([], image(sources)).peerSetting !== undefined).toBe(isSeparate);
});

it.each<[Env, string]>([
  [{ "advanced.config": "[{rabbitmq_shovel, [{shovels, [{a, [{source, []}]}]}]}]." }, "move no messages"],
  [{ "advanced.config": '[{ra, [{data_dir, "/volume"}]}].' }, "not stored in that folder"],
  [{ "rabbitmq-env.conf": "MNESIA_BASE=/volume" }, "not stored in that folder"],
  [{ "rabbitmq.conf": "load_definitions = @USERS\nmanagement.load_definitions = @EMPTY" }, "only one path"],
  [{ "rabbitmq.conf": "default_limits.vhosts.1.max_queues = 1", AMQP_VHOSTS: "*" }, "do not get this limit"],
])("%j needs a health warning", (sources, risk) => {
  expect(config([], image(sources)).ignoredSettings).toMatchObject([{ risk: expect.stringContaining(risk) }]);
});
