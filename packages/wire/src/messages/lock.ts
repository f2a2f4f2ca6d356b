/** The content type of a value that is a lock. A node gives such a value a deadline that is never early. */
export const lockContentType = 'application/vnd.kv.lock+json';
