// links DEVICE DELAY_MS MBIT: returns each TCP packet that is routed to a TUN device, as a long line would. Node cannot
// open such a device. Every process has an uplink of MBIT, which its connections share first come, first served, and
// which drops what would wait longer than the delay. Prints "ready", and ends with its standard input.
#define _GNU_SOURCE
#include <fcntl.h>
#include <net/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

enum { packet_max_bytes = 1500, uplinks_max = 256, flows_max = 65521, queue_min_ms = 10 };

struct packet { struct packet *next; double due_ms; int size; uint8_t bytes[packet_max_bytes]; };
struct uplink { int pid; double free_at_ms; struct packet *first, *last; };
/** One direction of a connection. */
struct flow { uint32_t ports; struct uplink *uplink; };

/** The first carries the handshakes, and what processes that have ended still send. */
static struct uplink uplinks[uplinks_max];
static int uplink_count = 1;
static struct flow flows[flows_max];
static int flow_count;

static void fail(const char *what) {
  perror(what);
  exit(1);
}

static double now_ms(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1e3 + time.tv_nsec / 1e6;
}

/** Asks which process owns a socket. This takes some milliseconds, once for each flow. */
static struct uplink *uplink_of_owner(uint32_t ports) {
  char command[80], line[512] = "";
  snprintf(command, sizeof command, "ss -Htnp 'sport = :%u and dport = :%u'", ports >> 16, ports & 0xffff);
  FILE *output = popen(command, "r");
  if (output == nullptr) fail("ss");
  const char *field = fgets(line, sizeof line, output) == nullptr ? nullptr : strstr(line, "pid=");
  if (pclose(output) != 0) fail("ss");
  int pid = field == nullptr ? 0 : atoi(field + 4);
  for (int at = 0; at < uplink_count; at++)
    if (uplinks[at].pid == pid) return &uplinks[at];
  if (uplink_count == uplinks_max) fail("too many processes");
  uplinks[uplink_count].pid = pid;
  return &uplinks[uplink_count++];
}

/** An accepted socket has no owner until its process has taken it, so a flow is looked up when it first has data. */
static struct uplink *uplink_of(const struct packet *packet) {
  const uint8_t *tcp = packet->bytes + 4 * (packet->bytes[0] & 15);
  uint32_t ports = (uint32_t)tcp[0] << 24 | tcp[1] << 16 | tcp[2] << 8 | tcp[3];
  int at = ports % flows_max;
  while (flows[at].ports != 0 && flows[at].ports != ports) at = (at + 1) % flows_max;
  if (flows[at].ports == ports) return flows[at].uplink;
  if (tcp + 4 * (tcp[12] >> 4) == packet->bytes + packet->size) return &uplinks[0];
  if (++flow_count == flows_max) fail("too many connections");
  flows[at] = (struct flow){ ports, uplink_of_owner(ports) };
  return flows[at].uplink;
}

static void take(const struct packet *packet, double delay_ms, double bytes_per_ms) {
  if (packet->bytes[0] >> 4 != 4) return;
  double time_ms = now_ms();
  struct uplink *uplink = uplink_of(packet);
  if (uplink->free_at_ms < time_ms) uplink->free_at_ms = time_ms;
  if (uplink->free_at_ms - time_ms > (delay_ms > queue_min_ms ? delay_ms : queue_min_ms)) return;
  uplink->free_at_ms += packet->size / bytes_per_ms;
  struct packet *queued = malloc(sizeof *queued);
  if (queued == nullptr) fail("malloc");
  *queued = *packet;
  queued->due_ms = uplink->free_at_ms + delay_ms;
  *(uplink->first == nullptr ? &uplink->first : &uplink->last->next) = queued;
  uplink->last = queued;
}

/** Returns the milliseconds until the next packet is due, or -1 if none waits. */
static int deliver(int device) {
  double time_ms = now_ms();
  int wait_ms = -1;
  for (struct uplink *uplink = uplinks; uplink < uplinks + uplink_count; uplink++) {
    struct packet *packet;
    while ((packet = uplink->first) != nullptr && packet->due_ms <= time_ms) {
      if (write(device, packet->bytes, packet->size) < 0) fail("write");
      uplink->first = packet->next;
      free(packet);
    }
    if (packet != nullptr && (wait_ms < 0 || packet->due_ms - time_ms < wait_ms)) wait_ms = packet->due_ms - time_ms + 1;
  }
  return wait_ms;
}

int main(int count, char **args) {
  if (count != 4) return 2;
  double delay_ms = atof(args[2]), bytes_per_ms = 125 * atof(args[3]);
  struct ifreq request = { .ifr_flags = IFF_TUN | IFF_NO_PI };
  strncpy(request.ifr_name, args[1], IFNAMSIZ - 1);
  int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
  if (device < 0 || ioctl(device, TUNSETIFF, &request) != 0) fail("/dev/net/tun");
  dprintf(STDOUT_FILENO, "ready\n");
  struct pollfd inputs[] = { { .fd = device, .events = POLLIN }, { .fd = STDIN_FILENO, .events = POLLIN } };
  while (inputs[1].revents == 0) {
    struct packet packet = { .next = nullptr };
    // A bounded number, so that a fast sender does not hold up deliveries.
    for (int left = 256; left > 0 && (packet.size = read(device, packet.bytes, packet_max_bytes)) > 0; left--)
      take(&packet, delay_ms, bytes_per_ms);
    poll(inputs, 2, deliver(device));
  }
}
