/* Prints the first address that the C library finds for each name, or "none". */
#include <netdb.h>
#include <stdio.h>

int main(int count, char **names) {
  for (int i = 1; i < count; i++) {
    struct addrinfo *found;
    char text[NI_MAXHOST] = "none";
    if (getaddrinfo(names[i], NULL, NULL, &found) == 0)
      getnameinfo(found->ai_addr, found->ai_addrlen, text, sizeof text, NULL, 0, NI_NUMERICHOST);
    puts(text);
  }
}
