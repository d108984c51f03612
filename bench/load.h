/*
 * What the load generators share: their options (o), a latency histogram, a growing buffer, and the report with what the
 * broker's processes have used. One JSON line on standard output.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

typedef uint8_t u8;
typedef uint64_t u64;
static struct {
  const char *mode, *host, *user, *pass, *vhost, *queue, *exchange, *xtype, *key, *qtype, *feature, *label;
  int port, conport, procs, pubs, cons, queues, window, prefetch, ackevery, noack, persistent, keep, hold, bindings, fan, transient;
  long n, size;
  double rate, timeout;
  long pids[8];
  int npids;
} o = {.mode = "pub", .host = "127.0.0.1", .user = "guest", .pass = "guest", .vhost = "/", .queue = "load", .exchange = "",
       .xtype = "fanout", .label = "", .port = 5672, .procs = 1, .pubs = 1, .cons = 1, .queues = 1, .prefetch = 0, .ackevery = 1,
       .n = 100000, .size = 12, .hold = 1, .fan = 1, .timeout = 60};

static void die(const char *fmt, ...) {
  va_list ap;
  va_start(ap, fmt), fprintf(stderr, "%s: ", program_invocation_short_name), vfprintf(stderr, fmt, ap), fputc('\n', stderr), va_end(ap);
  exit(1);
}

static u64 now_ns(void) {
  struct timespec t;
  clock_gettime(CLOCK_MONOTONIC, &t);
  return (u64)t.tv_sec * 1000000000u + (u64)t.tv_nsec;
}

/* ---- latency histogram: 64 linear steps per power of two, so 1.6 % wide at most ---- */
typedef struct { u64 count[64 * 64], total; } hist;
static hist lat_deliver, lat_confirm;
static void hist_add(hist *h, u64 v) {
  int e = 0;
  while ((v >> e) >= 128) e++;
  size_t i = e == 0 ? v : (size_t)(e * 64 + (int)(v >> e));
  h->count[i < 4096 ? i : 4095]++, h->total++;
}
static double hist_us(const hist *h, double q) {
  u64 want = (u64)(q * (double)h->total), seen = 0;
  for (int i = 0; i < 4096; i++) {
    seen += h->count[i];
    if (h->count[i] && seen > want) return i < 128 ? i / 1e3 : (double)((u64)(i % 64 + 64) << (i / 64 - 1)) / 1e3;
  }
  return 0;
}

/* ---- growing byte buffer ---- */
typedef struct { u8 *p; size_t len, cap, off, mark; } buf;
static u8 *room(buf *b, size_t n) {
  if (b->len + n > b->cap) {
    b->cap = (b->len + n) * 2;
    if (!(b->p = realloc(b->p, b->cap))) die("out of memory");
  }
  return b->p + b->len;
}
static void put_bytes(buf *b, const void *s, size_t n) { memcpy(room(b, n), s, n); b->len += n; }

/* ---- what the broker's processes have used ---- */
static double cpu_of(long pid) {
  char path[64], s[1024];
  snprintf(path, sizeof path, "/proc/%ld/stat", pid);
  FILE *f = fopen(path, "r");
  if (!f) return 0;
  s[fread(s, 1, sizeof s - 1, f)] = 0;
  fclose(f);
  char *r = strrchr(s, ')');
  unsigned long ut = 0, st = 0;
  if (!r || sscanf(r + 2, "%*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %lu %lu", &ut, &st) != 2) return 0;
  return (double)(ut + st) / (double)sysconf(_SC_CLK_TCK);
}
static long rss_kb(long pid) {
  char path[64], s[256];
  long v = 0;
  snprintf(path, sizeof path, "/proc/%ld/status", pid);
  FILE *f = fopen(path, "r");
  while (f && fgets(s, sizeof s, f))
    if (sscanf(s, "VmRSS: %ld", &v) == 1) break;
  if (f) fclose(f);
  return v;
}
static double cpu0[8], cpu_self0, cpu_end[8];
static long rss0[8];
static double seconds(struct timeval t) { return (double)t.tv_sec + (double)t.tv_usec / 1e6; }
static double cpu_self(void) {
  struct rusage a, b;
  getrusage(RUSAGE_SELF, &a), getrusage(RUSAGE_CHILDREN, &b);
  return seconds(a.ru_utime) + seconds(a.ru_stime) + seconds(b.ru_utime) + seconds(b.ru_stime);
}
static void meter_start(void) {
  for (int i = 0; i < o.npids; i++) cpu0[i] = cpu_of(o.pids[i]), rss0[i] = rss_kb(o.pids[i]);
  cpu_self0 = cpu_self();
}
static void meter_stop(void) { for (int i = 0; i < o.npids; i++) cpu_end[i] = cpu_of(o.pids[i]); }
static void report(double secs, long ops, const char *extra) {
  double load = 0, cpu = 0;
  if (getloadavg(&load, 1) < 1) load = -1;
  for (int i = 0; i < o.npids; i++) cpu += cpu_end[i] - cpu0[i];
  printf("{\"label\":\"%s\",\"mode\":\"%s\",\"n\":%ld,\"size\":%ld,\"secs\":%.3f,\"per_s\":%.0f,\"mb_s\":%.1f,\"self_cpu\":%.2f,"
         "\"broker_cpu\":%.2f,\"us_per_op\":%.2f,\"load1\":%.2f", o.label, o.mode, ops, o.size, secs, (double)ops / secs,
         (double)ops * (double)o.size / secs / 1e6, cpu_self() - cpu_self0, cpu, cpu * 1e6 / (double)ops, load);
  for (int i = 0; i < o.npids; i++)
    printf(",\"pid%d\":{\"cpu\":%.2f,\"rss0_kb\":%ld,\"rss_kb\":%ld}", i, cpu_end[i] - cpu0[i], rss0[i], rss_kb(o.pids[i]));
  for (int i = 0; i < 2; i++) {
    hist *h = i ? &lat_confirm : &lat_deliver;
    if (h->total)
      printf(",\"%s_us\":{\"p50\":%.0f,\"p90\":%.0f,\"p99\":%.0f,\"p999\":%.0f,\"max\":%.0f}", i ? "confirm" : "deliver", hist_us(h, .5),
             hist_us(h, .9), hist_us(h, .99), hist_us(h, .999), hist_us(h, .9999999));
  }
  printf("%s}\n", extra);
  fflush(stdout);
}

static int is(const char *mode) { return !strcmp(o.mode, mode); }

/* every option: its letter, what it sets, and how: s text, i int, l long, d double, + flag */
static const struct { char letter, kind; void *to; } options[] = {
    {'m', 's', &o.mode},       {'H', 's', &o.host},       {'p', 'i', &o.port},     {'U', 's', &o.user},     {'W', 's', &o.pass},
    {'v', 's', &o.vhost},      {'n', 'l', &o.n},          {'s', 'l', &o.size},     {'w', 'i', &o.window},   {'d', '+', &o.persistent},
    {'N', '+', &o.noack},      {'f', 'i', &o.prefetch},   {'k', 'i', &o.ackevery}, {'c', 'i', &o.pubs},     {'C', 'i', &o.cons},
    {'q', 's', &o.queue},      {'Q', 'i', &o.queues},     {'T', '+', &o.transient}, {'y', 's', &o.qtype},   {'e', 's', &o.exchange},
    {'u', 's', &o.feature},
    {'E', 's', &o.xtype},      {'K', 's', &o.key},        {'b', 'i', &o.bindings}, {'F', 'i', &o.fan},      {'r', 'd', &o.rate},
    {'P', 'i', &o.procs},      {'x', '+', &o.keep},       {'t', 'i', &o.hold},     {'L', 'd', &o.timeout},  {'l', 's', &o.label},
    {'O', 'i', &o.conport},
};

/* fills o; false where an option is none or its value makes no sense */
static int parse(int argc, char **argv) {
  int c, bad = 0;
  prctl(PR_SET_TIMERSLACK, 1, 0, 0, 0);
  while ((c = getopt(argc, argv, "m:H:p:U:W:v:n:s:w:dNf:k:c:C:q:Q:Ty:e:E:K:b:F:r:P:xt:L:i:l:O:u:")) != -1) {
    if (c == 'i')
      for (char *s = strtok(optarg, ","); s && o.npids < 8; s = strtok(NULL, ",")) o.pids[o.npids++] = atol(s);
    bad |= c == '?';
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
      void *to = options[i].to;
      if (options[i].letter != c) continue;
      switch (options[i].kind) {
        case 's': *(const char **)to = optarg; break;
        case 'i': *(int *)to = atoi(optarg); break;
        case 'l': *(long *)to = atol(optarg); break;
        case 'd': *(double *)to = atof(optarg); break;
        default: *(int *)to = 1;
      }
    }
  }
  bad |= o.n < 1 || o.size < 0 || o.pubs < 1 || o.cons < 1 || o.queues < 1 || o.procs < 1 || o.ackevery < 1 || (is("rate") && o.rate <= 0);
  if (!o.conport) o.conport = o.port;
  return !bad;
}
