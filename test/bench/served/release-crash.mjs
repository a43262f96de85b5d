/** A release that crashes before it listens. */

throw new Error('DATABASE_URL is not set')
