/**
 * What all scheduler requests have in common: their plan, their response and their progress.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.scheduler.request;
