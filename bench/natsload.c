/*
 * natsload - the floor under the benchmarks: what amqpload's messages cost nats-server alone, with raw protocol bytes.
 *
 * It takes the calls of amqpload whose messages the bus can carry by itself, and the octets that the gateway makes of
 * them: a stream on disk, the header with the properties, a PubAck for each message, a durable consumer for each queue of
 * a fan-out, pulls, an ack for each delivery (none with -N). One socket carries everything, as in the gateway.
 *
 * Modes (-m): pub, con (of what `pub -x` has left), flow and rate, as amqpload has them. -y quorum asks for three copies.
 * topic is a Service Bus topic: a copy for each consumer, stored in atomic batches, and deleted by a purge instead of an ack.
 *
 * Build: cc -O2 -Wall -Wextra -o natsload natsload.c
 */
#include "load.h"

#define STREAM "NATSLOAD"
#define SUBJECT "natsload._.load"
#define HEADER "NATS/1.0\r\nAmqp-Props: EAAC\r\n\r\n" /* persistent, nothing else */
#define INBOX "_INBOX.natsload."
enum {
  WINDOW = 1000,            /* without -w: only JetStream's answer says that a message is stored */
  WINDOW_OCTETS = 32 << 20, /* as the gateway's: nats-server answers 429 to a client that is too far ahead of its file */
  PULL_OCTETS = 4 << 20,    /* most that a pull may bring; nats-server cuts off a client that is 64 MiB behind */
  ATOMIC_BATCH = 2000,      /* as the gateway's on its embedded server */
  ANSWERS = 1, API = 2, PURGES = 3, QUEUE = 4, /* subscriptions; one for each consumer from QUEUE on */
};

static int fd, batch;
static buf in, out, run; /* what was read, small commands, prebuilt copies of one publish */
static size_t one, number_at, stamp_at, run_off, run_end;
static long sent, settled, delivered, *expected; /* expected: of each consumer's pulls */
static u64 *sent_at;                             /* a ring over the window */
static long purged;                              /* copies of a topic that are deleted */
static int answered, over;                       /* JetStream's API has answered; all is measured */

static void putf(const char *format, ...) {
  va_list list;
  va_start(list, format);
  char text[1024];
  int n = vsnprintf(text, sizeof text, format, list);
  va_end(list);
  if (n < 0 || n >= (int)sizeof text) die("a command is too long");
  put_bytes(&out, text, (size_t)n);
}

static void pull(int consumer) {
  char body[80];
  int n = snprintf(body, sizeof body, "{\"batch\":%d,\"expires\":60000000000}", batch);
  putf("PUB $JS.API.CONSUMER.MSG.NEXT." STREAM ".q%d " INBOX "q%d %d\r\n%s\r\n", consumer, consumer, n, body);
  expected[consumer] += batch;
}

/* Deletes a consumer's copies up to that delivery, once for each atomic batch. Its subject is $JS.ACK.stream.consumer.1.sequence */
static void purge(int consumer, const char *ack_subject) {
  static long received[ATOMIC_BATCH];
  long each = ATOMIC_BATCH / o.cons, count = ++received[consumer];
  if (count % each && count < o.n) return;
  for (int dots = 0; dots < 5;) dots += *ack_subject++ == '.';
  char body[80];
  int n = snprintf(body, sizeof body, "{\"filter\":\"" SUBJECT ".q%d\",\"seq\":%ld}", consumer, atol(ack_subject) + 1);
  putf("PUB $JS.API.STREAM.PURGE." STREAM " " INBOX "purge %d\r\n%s\r\n", n, body);
}

/* One at a time: a batch must not overtake one that is refused. */
static void put_batch(void) {
  long count = o.n - sent < ATOMIC_BATCH / o.cons ? o.n - sent : ATOMIC_BATCH / o.cons, copies = count * o.cons;
  for (long at = 1; at <= copies; at++) {
    char head[128];
    int n = snprintf(head, sizeof head, "NATS/1.0\r\nNats-Batch-Id: b%ld\r\nNats-Batch-Sequence: %ld\r\n%s\r\n", sent, at,
                     at == copies ? "Nats-Batch-Commit: 1\r\n" : "");
    putf("HPUB " SUBJECT ".q%ld %s%d %ld\r\n%s", at % o.cons, at == copies ? INBOX "a.0 " : "", n, n + o.size, head);
    memset(room(&out, (size_t)o.size), 'x', (size_t)o.size), out.len += (size_t)o.size;
    put_bytes(&out, "\r\n", 2);
  }
  sent += count;
}

/* one message that came: its subject, the reply subject or none, headers and payload */
static void take(int subscription, const char *subject, const char *reply, int reply_length, const u8 *body, size_t size, u64 now) {
  static const char error[] = "\"error\":";
  if (subscription == ANSWERS) {
    if (*body != '{' || memmem(body, size, error, sizeof error - 1)) die("not stored: %.*s", (int)size, body);
    if (is("topic")) {
      if (sent < o.n) put_batch();
      return;
    }
    u64 number = strtoul(subject + sizeof INBOX "a." - 1, NULL, 16);
    hist_add(&lat_confirm, now - sent_at[number % (u64)o.window]);
    settled++;
  } else if (subscription == API) {
    if (memmem(body, size, error, sizeof error - 1) && answered == 0) die("JetStream: %.*s", (int)size, body);
    answered = 1;
  } else if (subscription == PURGES) {
    const char *count = memmem(body, size, "\"purged\":", 9);
    if (!count) die("not purged: %.*s", (int)size, body);
    purged += atol(count + 9);
  } else {
    int consumer = subscription - QUEUE;
    if (!reply && over) return; /* its stream is deleted */
    if (!reply && size > 12 && !memcmp(body, "NATS/1.0 503", 12)) { /* this server has not heard of the consumer yet */
      expected[consumer] -= batch;
      pull(consumer);
      return;
    }
    if (!reply) die("a pull has ended: %.*s", (int)size, body);
    if (is("topic")) purge(consumer, reply);
    else if (!o.noack) putf("PUB %.*s 4\r\n+ACK\r\n", reply_length, reply);
    if (o.size >= 8 && !is("topic")) {
      u64 due;
      memcpy(&due, body + size - o.size, 8);
      hist_add(&lat_deliver, now - due);
    }
    delivered++;
    if (--expected[consumer] <= batch) pull(consumer); /* two in turn */
  }
}

/* walks all whole commands in the read buffer */
static void walk(u64 now) {
  size_t off = 0;
  for (u8 *end; in.len > off && (end = memchr(in.p + off, '\n', in.len - off));) {
    char *line = (char *)in.p + off, *words[6] = {0};
    size_t head = (size_t)(end + 1 - in.p) - off, size = 0;
    if (*line == 'M' || *line == 'H') { /* [H]MSG subject subscription [reply] [octets of headers] octets */
      int count = 0, headers = *line == 'H';
      for (char *at = line; at && count < 6; at = memchr(at, ' ', (size_t)((char *)end - at))) {
        if (count) at++;
        words[count++] = at;
      }
      size = strtoul(words[count - 1], NULL, 10);
      if (in.len - off < head + size + 2) break;
      int replies = count == 5 + headers;
      take(atoi(words[2]), words[1], replies ? words[3] : NULL, replies ? (int)(words[4] - words[3] - 1) : 0, end + 1, size, now);
      size += 2;
    } else if (!strncmp(line, "PING", 4)) putf("PONG\r\n");
    else if (*line == '-') die("nats-server: %.*s", (int)head, line);
    off += head + size;
  }
  if (off) memmove(in.p, in.p + off, in.len - off), in.len -= off;
}

static int write_some(buf *b, size_t *off, size_t to) {
  ssize_t k = write(fd, b->p + *off, to - *off);
  if (k < 0 && errno != EAGAIN) die("write: %s", strerror(errno));
  return (*off += k > 0 ? (size_t)k : 0) == to;
}
static void read_some(void) {
  ssize_t k = read(fd, room(&in, 262144), 262144);
  if (k == 0 || (k < 0 && errno != EAGAIN)) die("connection lost: %s", k ? strerror(errno) : "end of file");
  if (k > 0) in.len += (size_t)k, walk(now_ns());
}

/* one request to JetStream, on the blocking socket; `may_fail`: an error is an answer too */
static void ask(int may_fail, const char *verb, const char *body) {
  putf("PUB $JS.API.%s " INBOX "api %zu\r\n%s\r\n", verb, strlen(body), body);
  for (answered = may_fail ? -1 : 0; answered < 1;) {
    if (out.len) write_some(&out, &out.off, out.len), out.len = out.off = 0;
    read_some();
  }
}

static void open_connection(void) {
  struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons((uint16_t)o.port)};
  inet_pton(AF_INET, o.host, &a.sin_addr);
  int yes = 1;
  fd = socket(AF_INET, SOCK_STREAM, 0);
  if (fd < 0 || connect(fd, (void *)&a, sizeof a)) die("connect %s:%d: %s", o.host, o.port, strerror(errno));
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
  putf("CONNECT {\"verbose\":false,\"pedantic\":false,\"headers\":true,\"no_responders\":true,\"name\":\"natsload\"}\r\n");
  putf("SUB " INBOX "a.* %d\r\nSUB " INBOX "api %d\r\nSUB " INBOX "purge %d\r\n", ANSWERS, API, PURGES);
  for (int i = 0; i < o.cons; i++) putf("SUB " INBOX "q%d %d\r\n", i, QUEUE + i);
}

static void set_up(void) {
  char body[512];
  if (!is("con")) {
    ask(1, "STREAM.DELETE." STREAM, "");
    snprintf(body, sizeof body, "{\"name\":\"" STREAM "\",\"subjects\":[\"natsload.>\"],\"storage\":\"file\",\"retention\":\"limits\","
             "\"discard\":\"new\",\"allow_atomic\":%s,\"num_replicas\":%d}", is("topic") ? "true" : "false",
             o.qtype && !strcmp(o.qtype, "quorum") ? 3 : 1);
    ask(0, "STREAM.CREATE." STREAM, body);
  }
  for (int i = 0; i < o.cons; i++) {
    char verb[80], own[16] = "";
    if (is("topic")) snprintf(own, sizeof own, ".q%d", i);
    snprintf(verb, sizeof verb, "CONSUMER.DURABLE.CREATE." STREAM ".q%d", i);
    snprintf(body, sizeof body, "{\"stream_name\":\"" STREAM "\",\"config\":{\"durable_name\":\"q%d\",\"deliver_policy\":\"all\",\"ack_policy\":"
             "\"%s\",\"max_ack_pending\":-1,\"filter_subject\":\"" SUBJECT "%s\"}}", i, o.noack ? "none" : "explicit", own);
    ask(0, verb, body);
  }
  if (o.qtype) usleep(500000); /* the servers of a cluster tell each other which subjects are taken */
}

/* one publish, then as many copies as fill 256 KiB */
static void build_run(void) {
  char head[128];
  int n = snprintf(head, sizeof head, "HPUB " SUBJECT " " INBOX "a.%08x %zu %zu\r\n" HEADER, 0, sizeof HEADER - 1, sizeof HEADER - 1 + (size_t)o.size);
  number_at = sizeof "HPUB " SUBJECT " " INBOX "a." - 1;
  stamp_at = (size_t)n;
  put_bytes(&run, head, (size_t)n);
  memset(room(&run, (size_t)o.size), 'x', (size_t)o.size), run.len += (size_t)o.size;
  put_bytes(&run, "\r\n", 2);
  one = run.len;
  room(&run, one * (262144 / one + 1));
  while (run.len < 262144) put_bytes(&run, run.p, one);
}
static void start_run(long k, u64 due) {
  run_off = 0, run_end = (size_t)k * one;
  for (long i = 0; i < k; i++) {
    u8 *message = run.p + (size_t)i * one;
    for (long place = 8, rest = sent; place--; rest >>= 4) message[number_at + (size_t)place] = (u8)"0123456789abcdef"[rest & 15];
    if (o.size >= 8) memcpy(message + stamp_at, &due, 8);
    sent_at[sent++ % o.window] = due;
  }
}

static void traffic(void) {
  int con = is("con"), rate = is("rate");
  int topic = is("topic");
  long to_send = con || topic ? 0 : o.n, to_take = o.n * o.cons, most = (long)(run.len / one);
  meter_start();
  u64 t0 = now_ns(), deadline = t0 + (u64)(o.timeout * 1e9);
  for (int i = 0; i < o.cons; i++) pull(i), pull(i);
  if (topic) put_batch();
  fcntl(fd, F_SETFL, O_NONBLOCK);
  while (settled < to_send || (topic ? purged : delivered) < to_take || out.len) {
    struct pollfd p = {.fd = fd, .events = POLLIN};
    u64 t = now_ns(), next = t + 200000000;
    if (t > deadline) die("timeout: sent %ld, stored %ld, delivered %ld", sent, settled, delivered);
    for (;;) { /* finish the run under way, then acks and pulls, then start the next run */
      if (run_off < run_end && !write_some(&run, &run_off, run_end)) { p.events |= POLLOUT; break; }
      if (out.len && !write_some(&out, &out.off, out.len)) { p.events |= POLLOUT; break; }
      out.len = out.off = 0;
      long k = to_send - sent;
      if (k > o.window - (sent - settled)) k = o.window - (sent - settled);
      if (k > most) k = most;
      if (k < 1) break;
      if (rate) { /* one message at a time, stamped with when it was due */
        u64 due = t0 + (u64)((double)sent * 1e9 / o.rate);
        if (due > t) { next = due; break; }
        start_run(1, due);
      } else start_run(k, t);
    }
    struct timespec wait = {0, (long)(next - t)};
    if (ppoll(&p, 1, &wait, NULL) < 0 && errno != EINTR) die("poll: %s", strerror(errno));
    if (p.revents & (POLLIN | POLLHUP | POLLERR)) read_some();
  }
  u64 t1 = now_ns();
  fcntl(fd, F_SETFL, 0);
  ask(0, "STREAM.INFO." STREAM, ""); /* the last acks are in when it is answered */
  meter_stop();
  over = 1;
  report((double)(t1 - t0) / 1e9, o.n, "");
}

static const char usage[] =
    "natsload -m pub|con|flow|rate|topic [-H host] [-p port] [-n messages] [-s size] [-w window of publishes] [-d (persistent)] [-N (no-ack)]\n"
    "  [-f prefetch] [-C consumers, each of which gets every message, as -F says too] [-y quorum (three copies)] [-r messages/s]\n"
    "  [-x (keep the stream)] [-L limit seconds] [-i pid,pid (of nats-server)] [-l label]; -e, -E, -Q and -q of a fan-out change nothing\n";

int main(int argc, char **argv) {
  int good = parse(argc, argv);
  /* work that is shared, or routed, is the gateway's doing */
  good &= is("pub") || is("con") || is("flow") || is("rate") || (is("topic") && o.cons <= ATOMIC_BATCH);
  good &= o.pubs == 1 && o.cons == o.fan && o.ackevery == 1 && !o.bindings && !o.key;
  if (!good) return fputs(usage, stderr), 2;
  if (is("pub")) o.cons = 0;
  if (!o.window) o.window = WINDOW;
  if (o.size && o.window > WINDOW_OCTETS / o.size) o.window = WINDOW_OCTETS / o.size > 1 ? WINDOW_OCTETS / o.size : 1;
  if (!o.prefetch) o.prefetch = WINDOW;
  batch = o.prefetch / 2;
  if (o.size && batch > PULL_OCTETS / o.size) batch = (int)(PULL_OCTETS / o.size);
  if (batch < 1) batch = 1;
  sent_at = calloc((size_t)o.window, sizeof *sent_at), expected = calloc((size_t)o.cons + 1, sizeof *expected);
  open_connection(), set_up(), build_run(), traffic();
  if (!o.keep) ask(0, "STREAM.DELETE." STREAM, "");
  return 0;
}
