/** The ACL principal that represents all users of a tenant. Operators can also use it in their own ACLs. */
export const tenantPrincipal = (tenant: string): string => `Tenant:${tenant}`;
