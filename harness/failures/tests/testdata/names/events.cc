#include <ctype.h>

volatile int events;

void each_event(const char *text, void (*on_number)(), void (*on_word)()) {
  (isdigit(*text) ? on_number : on_word)();
  events = events + 1;
}
