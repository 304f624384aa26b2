// Status messages by which nodes say why a task has ended. Managers of other releases recognise them, so the texts stay.

export const endedWithHost = "ended with its host";

/** Somebody has stopped, killed or removed the task's container. */
export const stoppedByUser = "stopped by a user";

/** Whether the end says nothing about the task's program. */
export function hasOutsideCause(message: string | undefined): boolean {
  return message === endedWithHost || message === stoppedByUser;
}
