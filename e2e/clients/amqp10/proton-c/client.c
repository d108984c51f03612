/*
 * A client of AMQP 1.0 on libqpid-proton: sends or receives so many messages and says how long it took.
 *
 *   client send|receive PORT ADDRESS COUNT [SIZE [CONNECTIONS [AUDIENCE TOKEN]]]
 *
 * Several connections share the messages, and up to a hundred queues: ADDRESS-0, ADDRESS-1 and so on. With a token the peer is
 * Azure Service Bus: the token is put before the first link, and a received message waits for its outcome's answer.
 *
 * Each body is a data section of SIZE octets (12 by default) that begins with the message's number in eight digits. A sender
 * waits for every outcome, a receiver accepts each message. The last line on standard output is JSON: how many messages,
 * how many were not the next number, and the seconds from the first credit to the last outcome or message.
 *
 * It is the load of the benchmarks too: a message is encoded once, and only its number is written anew.
 */
#include <proton/condition.h>
#include <proton/connection.h>
#include <proton/delivery.h>
#include <proton/link.h>
#include <proton/message.h>
#include <proton/proactor.h>
#include <proton/sasl.h>
#include <proton/session.h>
#include <proton/transport.h>

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { DIGITS = 8, CREDIT = 1000, QUEUES = 100 };

typedef struct {
  bool sends;
  int size;
  double began, ended;
  char *octets; /* the encoded message */
  size_t length;
  const char *audience, *token; /* or NULL */
  bool failed;
} client_t;

/* What one connection has to do. */
typedef struct {
  char address[256];
  int count;
  int sent, settled, received, misplaced;
  bool asked; /* the token is put */
  char *octets; /* of the message that is being received */
  size_t length, capacity;
} work_t;

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static void encode(client_t *client) {
  pn_message_t *message = pn_message();
  char *body = malloc((size_t)client->size);
  memset(body, 'x', (size_t)client->size);
  pn_message_set_durable(message, true);
  pn_message_set_inferred(message, true); /* a data section, not a value */
  pn_data_put_binary(pn_message_body(message), pn_bytes((size_t)client->size, body));
  client->length = (size_t)client->size + 64;
  client->octets = malloc(client->length);
  client->failed = pn_message_encode(message, client->octets, &client->length) != 0;
  free(body);
  pn_message_free(message);
}

static void send_all(client_t *client, work_t *work, pn_link_t *link) {
  if (client->began == 0) client->began = now();
  while (pn_link_credit(link) > 0 && work->sent < work->count) {
    /* The body is the end of a message: neither side of the tests sends a footer. */
    char *digit = client->octets + client->length - client->size + DIGITS;
    for (int place = 0, rest = work->sent; place < DIGITS; place++, rest /= 10) *--digit = (char)('0' + rest % 10);
    pn_delivery(link, pn_dtag((const char *)&work->sent, sizeof work->sent));
    pn_link_send(link, client->octets, client->length);
    pn_link_advance(link);
    work->sent++;
  }
}

static void settle(client_t *client, work_t *work, pn_delivery_t *delivery) {
  if (!pn_delivery_updated(delivery)) return;
  if (pn_delivery_remote_state(delivery) != PN_ACCEPTED) {
    fprintf(stderr, "a message was not accepted: outcome %d\n", (int)pn_delivery_remote_state(delivery));
    client->failed = true;
  }
  pn_delivery_settle(delivery);
  work->settled++;
}

static void receive(client_t *client, work_t *work, pn_delivery_t *delivery) {
  if (pn_delivery_settled(delivery)) { /* the answer to its outcome */
    pn_delivery_settle(delivery);
    work->settled++;
    return;
  }
  if (!pn_delivery_readable(delivery)) return;
  pn_link_t *link = pn_delivery_link(delivery);
  size_t pending = pn_delivery_pending(delivery), size = (size_t)client->size;
  if (work->length + pending > work->capacity) {
    work->capacity = (work->length + pending) * 2;
    work->octets = realloc(work->octets, work->capacity);
  }
  ssize_t read = pn_link_recv(link, work->octets + work->length, pending);
  if (read > 0) work->length += (size_t)read;
  if (pn_delivery_partial(delivery)) return;
  char number[DIGITS + 1] = {0};
  if (work->length >= size) memcpy(number, work->octets + work->length - size, DIGITS);
  if (atoi(number) != work->received % 100000000) work->misplaced++;
  work->length = 0;
  work->received++;
  pn_link_advance(link);
  pn_delivery_update(delivery, PN_ACCEPTED);
  if (client->token == NULL) pn_delivery_settle(delivery);
  int missing = CREDIT - pn_link_credit(link), left = work->count - work->received - pn_link_credit(link);
  if (missing >= CREDIT / 2 && left > 0) pn_link_flow(link, missing < left ? missing : left);
}

static void open_link(client_t *client, work_t *work, pn_session_t *session) {
  pn_link_t *link = client->sends ? pn_sender(session, "link") : pn_receiver(session, "link");
  pn_terminus_set_address(client->sends ? pn_link_target(link) : pn_link_source(link), work->address);
  if (client->token != NULL) pn_link_set_rcv_settle_mode(link, PN_RCV_SECOND);
  pn_link_open(link);
  if (client->sends) return;
  if (client->began == 0) client->began = now();
  pn_link_flow(link, work->count < CREDIT ? work->count : CREDIT);
}

/* The link for tokens, and the one for answers. */
static const char TOKENS[] = "$cbs";

static void open_tokens(pn_session_t *session) {
  pn_link_t *answers = pn_receiver(session, "answers"), *tokens = pn_sender(session, "tokens");
  pn_terminus_set_address(pn_link_source(answers), TOKENS);
  pn_terminus_set_address(pn_link_target(tokens), TOKENS);
  pn_link_open(answers);
  pn_link_flow(answers, 1);
  pn_link_open(tokens);
}

static bool is_for_tokens(pn_link_t *link) {
  const char *address = pn_terminus_get_address(pn_link_is_sender(link) ? pn_link_target(link) : pn_link_source(link));
  return address != NULL && strcmp(address, TOKENS) == 0;
}

static void put_token(client_t *client, pn_link_t *link) {
  const char *properties[] = {"operation", "put-token", "type", "servicebus.windows.net:sastoken", "name", client->audience};
  pn_message_t *message = pn_message();
  pn_data_t *map = pn_message_properties(message);
  pn_data_put_map(map);
  pn_data_enter(map);
  for (int n = 0; n < 6; n++) pn_data_put_string(map, pn_bytes(strlen(properties[n]), properties[n]));
  pn_data_exit(map);
  pn_data_put_string(pn_message_body(message), pn_bytes(strlen(client->token), client->token));
  char octets[2048];
  size_t length = sizeof octets;
  client->failed |= pn_message_encode(message, octets, &length) != 0;
  pn_delivery(link, pn_dtag("token", 5));
  pn_link_send(link, octets, length);
  pn_link_advance(link);
  pn_message_free(message);
}

static void complain(client_t *client, pn_condition_t *condition) {
  if (!pn_condition_is_set(condition)) return;
  fprintf(stderr, "%s: %s\n", pn_condition_get_name(condition), pn_condition_get_description(condition));
  client->failed = true;
}

/* False when all connections are over. */
static bool handle(client_t *client, pn_event_t *event) {
  pn_connection_t *connection = pn_event_connection(event);
  work_t *work = connection == NULL ? NULL : pn_connection_get_context(connection);
  switch (pn_event_type(event)) {
    case PN_CONNECTION_INIT: {
      pn_connection_set_container(connection, "proton-c");
      pn_connection_open(connection);
      pn_session_t *session = pn_session(connection);
      pn_session_open(session);
      if (client->token == NULL) open_link(client, work, session);
      else open_tokens(session);
      break;
    }
    case PN_LINK_FLOW:
      if (is_for_tokens(pn_event_link(event))) {
        if (work->asked || pn_link_credit(pn_event_link(event)) <= 0) break;
        work->asked = true;
        put_token(client, pn_event_link(event));
      } else if (client->sends) send_all(client, work, pn_event_link(event));
      break;
    case PN_DELIVERY:
      if (is_for_tokens(pn_event_link(event))) {
        pn_delivery_settle(pn_event_delivery(event));
        /* A refused token shows when the link is opened. */
        if (pn_link_is_receiver(pn_event_link(event))) open_link(client, work, pn_event_session(event));
        break;
      }
      if (client->sends) settle(client, work, pn_event_delivery(event));
      else receive(client, work, pn_event_delivery(event));
      if ((client->sends || client->token != NULL ? work->settled : work->received) == work->count) {
        client->ended = now();
        pn_connection_close(connection);
      }
      break;
    case PN_LINK_REMOTE_CLOSE:
    case PN_LINK_REMOTE_DETACH:
      complain(client, pn_link_remote_condition(pn_event_link(event)));
      pn_connection_close(connection);
      break;
    case PN_CONNECTION_REMOTE_CLOSE:
      complain(client, pn_connection_remote_condition(connection));
      pn_connection_close(connection);
      break;
    case PN_TRANSPORT_CLOSED:
      complain(client, pn_transport_condition(pn_event_transport(event)));
      break;
    case PN_PROACTOR_INACTIVE:
      return false;
    default:
      break;
  }
  return true;
}

int main(int argc, char **argv) {
  if (argc < 5) {
    fprintf(stderr, "client send|receive PORT ADDRESS COUNT [SIZE [CONNECTIONS [AUDIENCE TOKEN]]]\n");
    return 2;
  }
  client_t client = {.size = argc > 5 ? atoi(argv[5]) : 12};
  int count = atoi(argv[4]), connections = argc > 6 ? atoi(argv[6]) : 1;
  if (argc > 8) client.audience = argv[7], client.token = argv[8];
  client.sends = strcmp(argv[1], "send") == 0;
  if (client.size < DIGITS) client.size = DIGITS;
  if (client.sends) encode(&client);

  pn_proactor_t *proactor = pn_proactor();
  work_t *works = calloc((size_t)connections, sizeof *works);
  for (int n = 0; n < connections; n++) {
    works[n].count = count / connections;
    if (connections == 1) snprintf(works[n].address, sizeof works[n].address, "%s", argv[3]);
    else snprintf(works[n].address, sizeof works[n].address, "%s-%d", argv[3], n % QUEUES);
    pn_connection_t *connection = pn_connection();
    pn_connection_set_context(connection, &works[n]);
    pn_connection_set_user(connection, "guest");
    pn_connection_set_password(connection, "guest");
    pn_transport_t *transport = pn_transport();
    pn_sasl_allowed_mechs(pn_sasl(transport), "PLAIN");
    pn_sasl_set_allow_insecure_mechs(pn_sasl(transport), true);
    char address[PN_MAX_ADDR];
    pn_proactor_addr(address, sizeof address, "127.0.0.1", argv[2]);
    pn_proactor_connect2(proactor, connection, transport, address);
  }

  for (bool open = true; open;) {
    pn_event_batch_t *events = pn_proactor_wait(proactor);
    for (pn_event_t *event; open && (event = pn_event_batch_next(events)) != NULL;) open = handle(&client, event);
    pn_proactor_done(proactor, events);
  }
  pn_proactor_free(proactor);
  free(client.octets);

  int messages = 0, misplaced = 0;
  for (int n = 0; n < connections; n++) {
    messages += client.sends ? works[n].settled : works[n].received;
    misplaced += works[n].misplaced;
    free(works[n].octets);
  }
  free(works);
  printf("{\"messages\":%d,\"misplaced\":%d,\"seconds\":%.6f}\n", messages, misplaced, client.ended - client.began);
  return client.failed || messages != count / connections * connections;
}
