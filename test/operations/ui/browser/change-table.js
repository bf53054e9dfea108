// Every action of the UI, with the commands that prepare it, disturb it and show its effect.
// changes.js runs them as the admin, and roles.js as the members of a team.
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { barnabas, command, field, page, paste, press, see, setting } from "./harness.js";
import { addLetters } from "./queues.js";

/**
 * Each function gets a name for the resources of one attempt.
 * @typedef {object} Change
 * @property {string} route
 * @property {string} [variant] tells apart the rows of one route
 * @property {boolean} [needsBarnabas]
 * @property {(name: string) => unknown} [setUp]
 * @property {(name: string) => string} page
 * @property {string} opener the button on that page
 * @property {(name: string) => Promise<unknown>} [fill] takes the dialog up to its confirmation
 * @property {string} action the button that makes the change
 * @property {boolean} [typesName]
 * @property {(name: string) => string} state reads the cluster
 * @property {string} before
 * @property {string} after
 * @property {string} says what the page says of a success
 * @property {string} needs the right that the reader lacks
 * @property {boolean} [isOffered] to the reader, because the cluster cannot say beforehand
 * @property {Disturbance} disturbance
 */

/**
 * What somebody else does between the preview and the confirmation. The page must then say this, and the state be that.
 * @typedef {{ run: (name: string) => unknown, says: string, state: string }} Disturbance
 */

const ASKS_AGAIN = "since the preview";

/** @type {(text: string, pattern: RegExp) => string} */
const found = (text, pattern) => [...text.matchAll(pattern)].map((match) => match.slice(1).join(":")).join(" ");

/**
 * Returns nothing if the command says that its resource does not exist.
 * @type {(read: () => string) => string}
 */
const orNone = (read) => {
  try {
    return read();
  } catch (error) {
    if (/does not exist|not found|no offsets/i.test(String(error))) return "";
    throw error;
  }
};

/** @type {(name: string, records?: string) => void} */
export const createTopic = (name, records = "") => {
  command(`topics create ${name} --partitions 1 --replication-factor 1`);
  if (records) command(`produce ${name}`, records);
};

/** @type {(records?: string) => (name: string) => void} */
const recreate = (records) => (name) => {
  command(`topics delete ${name}`);
  createTopic(name, records);
};

/** @type {(name: string) => string} */
export const partitionsOf = (name) =>
  found(
    orNone(() => command(`topics --describe --topic ${name}`)),
    /PartitionCount: (\d+)/g,
  );

/** @type {(name: string) => string} */
export const recordsOf = (name) => command(`consume ${name}`).trim().replaceAll("\n", " ");

/** @type {(group: string) => string} */
export const offsetsOf = (group) =>
  [...orNone(() => command(`consumer-groups --describe --group ${group}`)).matchAll(/^\S+ +(\S+) +(\d+) +(\d+) /gm)]
    .map(([, topic = "", partition, offset]) => `${topic.split(".").at(-1)}-${partition}@${offset}`)
    .toSorted()
    .join(" ");

/** @type {(group: string, topics: string, offset: number) => void} */
export const commit = (group, topics, offset) =>
  void command(`consumer-groups reset-offsets --group ${group} ${topics} --to-offset ${offset} --execute`);

/**
 * Returns the options with which a command logs in.
 * @type {(user: string, password?: string, mechanism?: string) => string}
 */
export const loginOf = (user, password = "secret", mechanism = "PLAIN") => {
  const file = `${setting("SCRATCH")}/${user}.properties`;
  const module = `org.apache.kafka.common.security.${mechanism === "PLAIN" ? "plain.Plain" : "scram.Scram"}LoginModule`;
  const jaas = `${module} required username="${user}" password="${password}";`;
  writeFileSync(file, `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=${mechanism}\nsasl.jaas.config=${jaas}`);
  return `--bootstrap-server ${setting("SASL")} --command-config ${file}`;
};

/** @type {(line: string, input?: string) => string} */
export const schemas = (line, input) => barnabas(`schemas ${line} --registry-url ${setting("REGISTRY")}`, input);

/** @type {(fields: number) => string} */
export const schemaWith = (fields) =>
  JSON.stringify({
    type: "record",
    name: "Order",
    fields: Array.from({ length: fields }, (_, i) => ({ name: `f${i}`, type: "int", default: 0 })),
  });

/** @type {(name: string, ...versions: number[]) => void} */
export const register = (name, ...versions) => {
  for (const fields of versions) schemas(`register ${name}-value --type AVRO -f -`, schemaWith(fields));
};

/** @type {(name: string) => string} */
const latestVersion = (name) =>
  found(
    orNone(() => schemas(`describe ${name}-value -o json`)),
    /"version": ?(\d+)/g,
  );

/** @type {(name: string) => string} */
const replicasOf = (name) => found(command(`topics --describe --topic ${name}`), /Isr: (\S+)/g).replaceAll(/\d/g, "x");

/** @type {(path: string) => void} */
const askConnect = (path) => void paste(`curl -fsS -X PUT ${setting("CONNECT")}/connectors/json-1/${path}`);

/** @type {(name: string) => string} */
const aclsOf = (name) =>
  found(command(`acls list --principal User:${name} -o json`), /"operation": ?"(\w+)"/g).toUpperCase();

/** @type {(name: string) => string} */
const quotaOf = (name) => found(command(`configs --describe --user ${name}`), /producer_byte_rate=(\d+)/g);

/** @type {(name: string) => string} */
const mechanismsOf = (name) => found(command(`configs --describe --user ${name}`), /SCRAM-SHA-(\d+)=/g);

/** @type {(name: string) => void} */
const createUser = (name) => void command(`users create ${name} --password-file -`, "the-first-password");

/**
 * Returns which of a user's two passwords logs in.
 * @type {(name: string) => string}
 */
const passwordOf = (name) =>
  ["first", "second"]
    .filter((which) => {
      const login = loginOf(name, `the-${which}-password`, "SCRAM-SHA-512");
      return spawnSync(setting("BARNABAS"), `topics list ${login}`.split(" ")).status === 0;
    })
    .join(" ");

/** @type {(name: string) => void} */
const setQuota = (name) => void command(`configs set --user ${name} producer_byte_rate=1000`);

/** @type {(name: string, operation?: string) => void} */
const allow = (name, operation = "add") =>
  void command(
    `acls ${operation} --allow-principal User:${name} --operation Read --topic ${name}${operation === "add" ? "" : " --force"}`,
  );

/**
 * Starts a move that the throttle keeps from finishing. The commands would wait for it.
 * @type {(name: string) => Promise<void>}
 */
const startSlowMove = async (name) => {
  createTopic(name);
  for (let i = 0; i < 3; i++) paste(`head -c 30000 /dev/urandom | base64 | barnabas produce ${name} -b $BOOTSTRAP`);
  const token = await page.evaluate(() => sessionStorage.getItem("barnabas.token"));
  await page.request.post(`${setting("UI")}api/start-moves`, {
    headers: { Authorization: `Bearer ${token}` },
    data: { action: "replication-factor", name, confirm: name, factor: 2 },
    failOnStatusCode: true,
  });
};

/** @type {(label: string, text: string) => Promise<void>} */
const type = (label, text) => field(label).fill(text);

const onTopic = {
  setUp: (/** @type {string} */ name) => createTopic(name, "old\n"),
  page: (/** @type {string} */ name) => `topic?name=${name}`,
};

/** The groups read these, and the reader may read only the first. */
const BOTH_TOPICS = "--topic readable.a --topic b";

const onGroup = {
  setUp: (/** @type {string} */ name) => commit(name, BOTH_TOPICS, 1),
  page: (/** @type {string} */ name) => `group?kind=kafka&name=${name}`,
  typesName: true,
  state: offsetsOf,
  before: "a-0@1 b-0@1",
  disturbance: {
    run: (/** @type {string} */ name) => commit(name, "--topic b", 2),
    says: ASKS_AGAIN,
    state: "a-0@1 b-0@2",
  },
};

const onSubject = {
  setUp: (/** @type {string} */ name) => {
    createTopic(name); // beside another registry, the UI knows only the rights on topics that exist
    register(name, 1, 2);
  },
  page: (/** @type {string} */ name) => `subject?name=${name}-value`,
  state: latestVersion,
  before: "2",
  disturbance: { run: (/** @type {string} */ name) => register(name, 3), says: "has changed since", state: "3" },
};

/** @type {Change[]} */
export const CHANGES = [
  {
    route: "create-topic",
    page: () => "topics",
    opener: "Create topic",
    fill: (name) => type("Name", name).then(() => type("Partitions", "2")),
    action: "Create",
    state: partitionsOf,
    before: "",
    after: "2",
    says: "Created topic",
    needs: "Create on the topic",
    isOffered: true,
    disturbance: { run: createTopic, says: "already exists", state: "1" },
  },
  {
    ...onTopic,
    route: "grow-topic",
    opener: "Add partitions",
    fill: () => type("Total partitions", "3"),
    action: "Add partitions",
    typesName: true,
    state: partitionsOf,
    before: "1",
    after: "3",
    says: "now has 3 partitions",
    needs: "Alter on the topic",
    disturbance: { run: (name) => command(`topics alter ${name} --partitions 2`), says: ASKS_AGAIN, state: "2" },
  },
  {
    ...onTopic,
    route: "empty-topic",
    opener: "Empty",
    action: "Delete records",
    typesName: true,
    state: recordsOf,
    before: "old",
    after: "",
    says: "Deleted all records",
    needs: "Delete on the topic",
    disturbance: { run: recreate("new\n"), says: ASKS_AGAIN, state: "new" },
  },
  {
    ...onTopic,
    route: "delete-topic",
    opener: "Delete",
    action: "Delete topic",
    typesName: true,
    state: partitionsOf,
    before: "1",
    after: "",
    says: "Deleted topic",
    needs: "Delete on the topic",
    disturbance: { run: recreate(), says: ASKS_AGAIN, state: "1" },
  },
  {
    route: "alter-config",
    setUp: createTopic,
    page: (name) => `topic?name=${name}&tab=configs&q=segment.ms`,
    opener: "Edit segment.ms",
    fill: () => type("Value", "1h"),
    action: "Save",
    state: (name) => found(command(`configs --describe --topic ${name}`), /^ +segment\.ms=(\d+)/gm),
    before: "",
    after: "3600000",
    says: "Updated segment.ms",
    needs: "AlterConfigs on the topic",
    disturbance: { run: (name) => command(`configs set ${name} segment.ms=2h`), says: ASKS_AGAIN, state: "7200000" },
  },
  {
    ...onTopic,
    route: "produce",
    opener: "Produce record",
    fill: () => type("Value", "typed"),
    action: "Produce",
    state: recordsOf,
    before: "old",
    after: "old typed",
    says: "at offset 1",
    needs: "Write on the topic",
    disturbance: { run: recreate(), says: ASKS_AGAIN, state: "" },
  },
  {
    ...onTopic,
    route: "send-again",
    page: (name) => `topic?name=${name}&record=0.0`,
    opener: "Send again",
    action: "Send again",
    state: recordsOf,
    before: "old",
    after: "old old",
    says: "at offset 1",
    needs: "Write on the topic",
    disturbance: { run: recreate("new\n"), says: ASKS_AGAIN, state: "new" },
  },
  {
    ...onGroup,
    route: "reset-offsets",
    opener: "Reset offsets",
    fill: () => press("Preview"),
    action: "Reset offsets",
    after: "a-0@0 b-0@0",
    says: "Reset the offsets",
    needs: "Read on the topic b",
    isOffered: true, // for its other topic
  },
  {
    ...onGroup,
    route: "delete-offsets",
    opener: "Delete offsets",
    fill: () =>
      field("Topic")
        .selectOption("b")
        .then(() => press("Preview")),
    action: "Delete offsets",
    after: "a-0@1",
    says: "Deleted the offsets",
    needs: "Delete on the group",
  },
  {
    ...onGroup,
    route: "delete-group",
    opener: "Delete",
    fill: () => see("dialog", "topics that you may not describe go too"),
    action: "Delete group",
    after: "",
    says: "Deleted group",
    needs: "Delete on the group",
  },
  {
    route: "create-queue",
    page: () => "groups?q=none",
    opener: "Create queue",
    fill: async (name) => {
      await type("Group", name);
      await type("Topic of the jobs", name);
      await press("Preview");
    },
    action: "Create",
    state: (name) => partitionsOf(`dlq.${name}`),
    before: "",
    after: "1",
    says: "Set up queue",
    needs: "AlterConfigs on the group",
    isOffered: true,
    disturbance: { run: createTopic, says: ASKS_AGAIN, state: "" },
  },
  {
    route: "replay",
    setUp: (name) => {
      command(`share-groups create ${name} --topic ${name} --partitions 1`);
      addLetters(name, name, ["1", "2"]);
    },
    page: (name) => `share-group?kind=share&name=${name}`,
    opener: "Replay dead letters",
    fill: () => see("dialog", "Replay 2 dead letters"),
    action: "Replay",
    state: recordsOf,
    before: "",
    after: "1 2",
    says: "Replayed 2 dead letters",
    needs: "Read on the",
    disturbance: { run: (name) => addLetters(name, name, ["3", "4"]), says: "Replayed 2 dead letters", state: "1 2" },
  },
  {
    route: "create-acl",
    page: () => "acls?q=none",
    opener: "Add ACL",
    fill: async (name) => {
      await type("Principal", `User:${name}`);
      await field("Read").check();
      await type("Resource name", name);
    },
    action: "Add ACL",
    state: aclsOf,
    before: "",
    after: "READ",
    says: "Added 1 ACL",
    needs: "Alter on the cluster",
    disturbance: { run: allow, says: "Added 1 ACL", state: "READ" },
  },
  {
    route: "delete-acl",
    setUp: allow,
    page: (name) => `acls?q="User:${name}"`,
    opener: "Delete",
    action: "Delete ACL",
    typesName: true,
    state: aclsOf,
    before: "READ",
    after: "",
    says: "Deleted the ACL",
    needs: "Alter on the cluster",
    disturbance: { run: (name) => allow(name, "remove"), says: "does not exist", state: "" },
  },
  {
    route: "alter-quota",
    variant: "set",
    page: () => "quotas?q=none",
    opener: "Set quota",
    fill: (name) => type("User", name).then(() => type("Limit", "2000")),
    action: "Set quota",
    state: quotaOf,
    before: "",
    after: "2000",
    says: "Set producer_byte_rate",
    needs: "AlterConfigs on the cluster",
    disturbance: { run: setQuota, says: "already has", state: "1000" },
  },
  {
    route: "alter-quota",
    variant: "remove",
    setUp: setQuota,
    page: (name) => `quotas?q="user=${name}"`,
    opener: "Edit",
    fill: () => field("Remove the quota").check(),
    action: "Save",
    state: quotaOf,
    before: "1000",
    after: "",
    says: "Removed producer_byte_rate",
    needs: "AlterConfigs on the cluster",
    disturbance: {
      run: (name) => command(`configs set --user ${name} producer_byte_rate=3000`),
      says: ASKS_AGAIN,
      state: "3000",
    },
  },
  {
    route: "alter-user",
    variant: "add",
    page: () => "users?q=none",
    opener: "Add user",
    fill: (name) => type("Name", name).then(() => type("Password", "secret")),
    action: "Add user",
    state: mechanismsOf,
    before: "",
    after: "512",
    says: "Created user",
    needs: "Alter on the cluster",
    disturbance: { run: createUser, says: "exists", state: "512" },
  },
  {
    route: "alter-user",
    variant: "password",
    setUp: createUser,
    page: (name) => `users?q=${name}`,
    opener: "Change password",
    fill: () => type("Password", "the-second-password"),
    action: "Change password",
    state: (name) => (mechanismsOf(name) ? passwordOf(name) : ""),
    before: "first",
    after: "second",
    says: "Changed the password",
    needs: "Alter on the cluster",
    disturbance: { run: (name) => command(`users delete ${name}`), says: ASKS_AGAIN, state: "" },
  },
  {
    route: "alter-user",
    variant: "delete",
    setUp: createUser,
    page: (name) => `users?q=${name}`,
    opener: "Delete",
    action: "Delete user",
    typesName: true,
    state: mechanismsOf,
    before: "512",
    after: "",
    says: "Deleted user",
    needs: "Alter on the cluster",
    disturbance: { run: (name) => command(`users delete ${name}`), says: "no SCRAM user", state: "" },
  },
  {
    ...onSubject,
    route: "register-schema",
    opener: "",
    fill: async () => {
      await type("New schema", schemaWith(4));
      await press("Check compatibility");
      await see(".notice.good", "Compatible");
    },
    action: "Register",
    after: "3",
    says: "is version 3",
    needs: "Write on the topic",
  },
  {
    ...onSubject,
    route: "set-compatibility",
    opener: "Set compatibility",
    fill: () => field("Level").selectOption("FULL"),
    action: "Save",
    state: (name) =>
      found(paste(`curl -fsS "$REGISTRY/config/${name}-value?defaultToGlobal=true"`), /(BACKWARD|FULL|NONE)/g),
    before: "BACKWARD",
    after: "FULL",
    says: "is FULL",
    needs: "AlterConfigs on the topic",
    disturbance: {
      run: (name) => schemas(`set-compatibility ${name}-value --level NONE`),
      says: ASKS_AGAIN,
      state: "NONE",
    },
  },
  {
    ...onSubject,
    route: "delete-version",
    opener: "Delete version 2",
    action: "Delete version",
    typesName: true,
    after: "1",
    says: "Soft-deleted version 2",
    needs: "Delete on the topic",
  },
  {
    ...onSubject,
    route: "delete-subject",
    opener: "Delete",
    action: "Delete subject",
    typesName: true,
    after: "",
    says: "Soft-deleted subject",
    needs: "Delete on the topic",
  },
  {
    route: "change-connector",
    setUp: () => askConnect("resume"),
    page: () => "connector?kind=connect-cluster&name=json-1",
    opener: "Pause",
    action: "Pause",
    state: () => found(command("connectors list"), /json-1 .*?(RUNNING|PAUSED|STOPPED)/g),
    before: "RUNNING",
    after: "PAUSED",
    says: "json-1 is PAUSED",
    needs: "Delete on group",
    disturbance: { run: () => askConnect("stop"), says: ASKS_AGAIN, state: "STOPPED" },
  },
  {
    route: "start-moves",
    needsBarnabas: true,
    setUp: createTopic,
    page: () => "balance",
    opener: "Replication factor",
    fill: async (name) => {
      await type("Topic", name);
      await type("Replication factor", "2");
      await press("Preview");
    },
    action: "Start",
    typesName: true,
    state: replicasOf,
    before: "x",
    after: "x,x",
    says: "has started the moves",
    needs: "Alter on the cluster",
    disturbance: { run: recreate(), says: ASKS_AGAIN, state: "x" },
  },
  {
    route: "cancel-moves",
    needsBarnabas: true,
    setUp: startSlowMove,
    page: () => "balance",
    opener: "Cancel moves",
    action: "Cancel moves",
    state: (name) => (command("reassign-partitions --list").includes(`${name}-0`) ? "moving" : ""),
    before: "moving",
    after: "",
    says: "is canceling the moves",
    needs: "Alter on the cluster",
    disturbance: { run: (name) => startSlowMove(`${name}.other`), says: ASKS_AGAIN, state: "moving" },
  },
];
