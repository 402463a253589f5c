/* A server that answers one request per connection. Usage: door PORT [fork|worker|thread] */
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

const char *reply_to(const char *request);

static void *serve(void *argument) {
  int client = (intptr_t)argument;
  char request[256] = {0};
  if (read(client, request, sizeof request - 1) > 0) {
    const char *reply = reply_to(request);
    send(client, reply, strlen(reply), MSG_NOSIGNAL);
  }
  close(client);
  return NULL;
}

int main(int count, char **arguments) {
  char mode = count > 2 ? arguments[2][0] : 0;
  struct sockaddr_in address = {AF_INET, htons(atoi(arguments[1])), {htonl(INADDR_LOOPBACK)}};
  int listener = socket(AF_INET, SOCK_STREAM, 0);
  if (bind(listener, (void *)&address, sizeof address) || listen(listener, 16)) return 1;
  signal(SIGCHLD, SIG_IGN);
  if (mode == 'w' && fork()) return pause();
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  for (intptr_t client; (client = accept(listener, NULL, NULL)) >= 0;) {
    pthread_t thread;
    if (mode == 't') {
      pthread_create(&thread, NULL, serve, (void *)client);
      pthread_detach(thread);
    } else if (mode != 'f') {
      serve((void *)client);
    } else if (fork()) {
      close(client);
    } else {
      serve((void *)client);
      _exit(0);
    }
  }
}
