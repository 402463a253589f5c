/* The requests of door.c. This file can also be built as a shared library. */
#include <string.h>
#include <unistd.h>

const char *reply_to(const char *request) {
  /* The spaces keep this out of the program's words, so only a comparison reveals it. */
  if (!strcmp(request, "let me in please")) return "welcome";
  if (!strncmp(request, "VERSION", 7)) return request[7] == '2' ? "two" : "one";
  if (request[0] == 'z') usleep(1500000);
  return "what";
}
