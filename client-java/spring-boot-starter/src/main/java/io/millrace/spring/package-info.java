/**
 * The starter for Spring Boot 3 and 4. It uses only the public API of the client.
 *
 * <p>{@link io.millrace.spring.MillraceAutoConfiguration} creates the beans from {@link
 * io.millrace.spring.MillraceProperties}. {@link io.millrace.spring.Listeners} subscribes the
 * methods that have a {@link io.millrace.spring.GroupListener} or a {@link
 * io.millrace.spring.QueueListener}.
 */
@NullMarked
package io.millrace.spring;

import org.jspecify.annotations.NullMarked;
