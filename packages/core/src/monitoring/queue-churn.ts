/** Counts the declarations, creations and deletions of queues that this process has made as a topology leader. */
export const queueChurn: { declared: number; created: number; deleted: number } = {
  declared: 0,
  created: 0,
  deleted: 0,
};
